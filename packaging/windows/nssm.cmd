@echo off
rem Runs the agent as a Windows service with NSSM, as administrator. See packaging\README.md.
mkdir C:\ProgramData\serf\logs
icacls C:\ProgramData\serf /grant "LOCAL SERVICE:(OI)(CI)M"
nssm install serf "C:\Program Files\serf\serf.exe" agent -config-dir=C:\ProgramData\serf
rem Ctrl-C, on which the agent leaves within three seconds; it is killed after 15.
nssm set serf AppStopMethodConsole 15000
nssm set serf AppExit Default Restart
nssm set serf AppRestartDelay 5000
nssm set serf AppStdout C:\ProgramData\serf\logs\serf.log
nssm set serf AppStderr C:\ProgramData\serf\logs\serf.log
nssm set serf ObjectName "NT AUTHORITY\LocalService" ""
nssm start serf
