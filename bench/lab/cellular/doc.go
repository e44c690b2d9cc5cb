// Package cellular reads and generates traces of mobile networks for package testnet, and says what a call can reach on them.
//
// Such a network changes its rate tenfold within a second, stalls for seconds, and queues packets instead of dropping them.
//
// # Entry points
//
// Open returns a Network by the name of a file or of a generator. BoundOf is the best case on one of its directions, and Stale judges video.
//
// # References
//
// Winstein, Sivaraman, Balakrishnan, "Stochastic Forecasts Achieve High Throughput and Low Delay over Cellular Networks", NSDI 2013;
// Mahimahi's mm-link(1) for the format.
package cellular
