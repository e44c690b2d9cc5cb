// Package peers connects a node with every other by ordered streams. Nodes do not use it: it remains for programs that import it.
package peers
