package revocation

// OnChange sets Deps.Changed, before Run. It breaks a cycle: the parts that end the sessions of revoked tokens also
// revoke tokens.
func (s *Store) OnChange(changed func()) { s.deps.Changed = changed }
