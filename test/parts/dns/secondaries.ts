/** Real name servers as secondaries of the zone `serf`. */

import type { HostPort } from "../../../lib/kit/address.ts";
import type { ProgramName } from "../../tools/programs.ts";
import { bindConfig, type DnsCluster, type Program } from "./cluster.ts";

export interface Secondary {
  readonly program: ProgramName;
  /**
   * Starts it until the end of the cluster.
   *
   * @param at where it shall answer
   */
  start(cluster: DnsCluster, at: HostPort, primary: HostPort): Program;
}

const BIND: Secondary = {
  program: "named",
  start(cluster, at, primary) {
    const zone = `zone "serf" {
  type secondary;
  primaries { ${primary.host} port ${primary.port}; };
  file "bind.zone";
};
`;
    const options = "recursion no; dnssec-validation no; notify no;";
    const config = bindConfig(cluster.folder, at, zone, options);
    return cluster.run("named", [
      "-g",
      "-c",
      cluster.writeFile("named.conf", config),
    ]);
  },
};

const KNOT: Secondary = {
  program: "knotd",
  start(cluster, at, primary) {
    const { folder } = cluster;
    const config = `server:
  rundir: ${folder}
  listen: ${at.host}@${at.port}
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
log:
  - target: stdout
    any: info
database:
  storage: ${folder}
remote:
  - id: agent
    address: ${primary.host}@${primary.port}
acl:
  - id: agent
    address: ${primary.host}
    action: notify
zone:
  - domain: serf
    storage: ${folder}
    master: agent
    acl: agent
`;
    return cluster.run("knotd", ["-c", cluster.writeFile("knot.conf", config)]);
  },
};

const NSD: Secondary = {
  program: "nsd",
  start(cluster, at, primary) {
    const { folder } = cluster;
    const config = `server:
  ip-address: ${at.host}@${at.port}
  username: ""
  zonesdir: "${folder}"
  database: ""
  pidfile: ""
  zonelistfile: "${folder}/nsd.list"
  xfrdfile: "${folder}/nsd.state"
  xfrdir: "${folder}"
  xfrd-reload-timeout: 0
  verbosity: 2
remote-control:
  control-enable: no
zone:
  name: serf
  request-xfr: ${primary.host}@${primary.port} NOKEY
  allow-notify: ${primary.host} NOKEY
`;
    const path = cluster.writeFile("nsd.conf", config);
    return cluster.run("nsd", ["-d", "-c", path], "SIGTERM");
  },
};

export const SECONDARIES: readonly Secondary[] = [BIND, KNOT, NSD];
