// Package audience measures one room with many listeners, on any server that supports LiveKit's client SDKs.
//
// # Entry points
//
//   - Join: listeners that only signal join at a steady rate, whether or not the server keeps up. It reports how long a join takes, and the
//     servers' processor time for each thousand.
//   - MostViewers: raises the number of viewers of one speaker until loss or delay passes a bound.
//
// The caller starts the servers. The clients are those of bench/load.
//
// # Goroutines
//
// Two for each listener, and those of load.Run. All end before the function that began them returns.
//
// # Units and limits
//
// Times in JSON are milliseconds. Processor time and memory are read from /proc, and are 0 on systems without it. Each listener needs a
// file descriptor in this process and one in its server.
package audience
