// Package peers connects a node with every other by ordered streams, as release d655461 does for calls and recordings. It remains for programs that
// import it.
package peers
