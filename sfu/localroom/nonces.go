package localroom

// nonces contains the nonces of recent messages from the server API. If an application repeats a message through another node because the
// first node did not answer, it is still delivered only once. The zero value is ready to use.
type nonces struct {
	seen [256]string
	next int
}

func (n *nonces) repeated(nonce string) bool {
	if nonce == "" || len(nonce) > 64 {
		return false
	}
	for _, s := range n.seen {
		if s == nonce {
			return true
		}
	}
	n.seen[n.next] = nonce
	n.next = (n.next + 1) % len(n.seen)
	return false
}
