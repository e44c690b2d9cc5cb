package store

// webPushKey is the name of the private VAPID key among the secrets.
const webPushKey = "web_push_key"

// keepSecret stores a secret, unless there is one of that name.
func (s *session) keepSecret(name, value string) {
	s.Exec(`INSERT INTO secrets (project, name, value) VALUES (?, ?, ?) ON CONFLICT (name) DO NOTHING`, s.ProjectColumn(), s.Stored(name), value)
}

// secret reads a secret. into stays as it is if there is none.
func (s *session) secret(name string, into *string) {
	s.Each(`SELECT value FROM secrets WHERE name = ?`, []any{s.Stored(name)}, []any{into}, func() error { return nil })
}
