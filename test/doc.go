// Package test contains the tests of a whole mesh: several nodes, and clients that publish, subscribe and send data like real ones.
//
// Most run in virtual time (inVirtualTime): nodes (startMesh) and clients share this process, a synctest bubble and a network in memory, so the speed of
// the machine has no effect on them. Clients are LiveKit's Go SDK (join), or speak the protocol themselves (joinForData).
//
// The others need the real clock, because they use the system's sockets or another program: ffmpeg, an agent, an ACME server. Tests of addresses and
// tunnels run the program itself, on hosts of package test/support/testhosts. They all wait for conditions, under a deadline that only a hang reaches.
// With the build tag long, a mesh of processes is upgraded from the last release (long_test.go).
//
// A virtual clock stands still while a goroutine waits for a mutex. So a test that times out, with one goroutine of its bubble not marked "durable" in the
// dump, has met code that holds a mutex while it waits for time to pass.
//
// MERIDIAN_TEST_LOG=1 shows the logs of the nodes, MERIDIAN_TEST_LOG=sdk those of the clients too.
package test
