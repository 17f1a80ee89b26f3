// Command bundle writes npm packages or Python wheels that carry the program, one for each system. They run no script
// and download nothing when they are installed. It needs neither Node.js nor Python. scripts/dist.sh runs it.
//
//	go -C tools run ./bundle -kind npm -version 0.5.0 -time SECONDS -o DIRECTORY linux/amd64=FILES…
//
// FILES is a directory with the program, LICENSE and licenses. The same files and flags give the same bytes.
//
// With -sdk, it also writes the package for TypeScript or Python, which depends on exactly this version of the program.
package main
