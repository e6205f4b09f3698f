@echo off
rem serf @VERSION@ for @TARGET@, in one file that unpacks itself.
rem
rem An archive with the Deno run-time and the program follows this script. The first start
rem unpacks it below %SERF_CACHE_DIR% or else %LOCALAPPDATA%\serf, into a folder whose name
rem has a hash of the contents. The archive is unpacked under another name, which is then
rem changed. So a folder with the final name is always complete.

setlocal disabledelayedexpansion
set "base=%SERF_CACHE_DIR%"
if not defined base set "base=%LOCALAPPDATA%\serf"
set "directory=%base%\@NAME@"
if not exist "%directory%" call :unpack
if not exist "%directory%" exit /b 1

rem Deno must not see the user's variables. The program passes them on to its child processes.
@HIDE@
set "SERF_LAUNCHER=self-extracting"
set "SERF_PROGRAM=serf"
set "DENO_DISABLE_NODE_SHIM=1"
set "DENO_NO_UPDATE_CHECK=1"
rem Compiled code depends on the flags.
set "DENO_DIR=%directory%\cache"
set "engine=@ENGINE@"
if "%~1"=="agent" set "DENO_DIR=%directory%\cache\agent"
if "%~1"=="agent" set "engine=%engine%,@AGENT@"
"%directory%\serf.exe" run --quiet %engine% @FLAGS@ "--preload=%directory%\all.js" "%directory%\start.js" %*
exit /b %errorlevel%

rem Only here does the name of this file have its path, however it was called.
:unpack
set "new=%base%\.new-%random%%random%"
mkdir "%new%"
if not exist "%new%" exit /b 1
"%SystemRoot%\System32\tar.exe" -xf "%~f0" -C "%new%"
if not errorlevel 1 ren "%new%" "@NAME@"
if not exist "%directory%" echo serf: cannot unpack into %base%>&2
if exist "%new%" rmdir /s /q "%new%"
exit /b 0
