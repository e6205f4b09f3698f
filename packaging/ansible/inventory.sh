#!/bin/sh
# An inventory for Ansible, from the agent on this machine. Each role becomes a group, such as
# role_web, with its live members. Needs jq, and a token if the agent has tokens.
set -e

# Members choose their own names, and Ansible would evaluate a template in a name.
members=$(serf members -format=json -where status=alive -where 'name=\w[\w.-]*')
printf '%s\n' "$members" | jq '
  reduce .members[] as $member ({ _meta: { hostvars: {} } };
    .["role_" + ($member.tags.role // "none" | gsub("\\W"; "_"))] += [$member.name]
    | ._meta.hostvars[$member.name].ansible_host = ($member.addr | gsub(":\\d+$|[][]"; "")))'
