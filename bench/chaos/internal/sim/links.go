package sim

import (
	"bytes"
	"context"
	"net/http"
)

// makeLink is a user who makes a meeting link, and may withdraw it. Only the database has that.
func (a *actor) makeLink(ctx context.Context) {
	user := a.newName("host")
	var link struct{ ID string }
	if !a.change(ctx, a.anyNode(), ruleLink, a.asUser(user, http.MethodPost, "/v1/links", object{})).decode(&link) {
		return
	}
	read := func(ctx context.Context, n *node) (string, reply) {
		switch answer := a.poll(ctx, n, a.asUser(user, http.MethodGet, "/v1/links", nil)); {
		case !answer.ok():
			return "", answer
		case bytes.Contains(answer.body, []byte(link.ID)):
			return allowed, answer
		default:
			return denied, answer
		}
	}
	g := a.addRegister(&register{rule: ruleLink, name: "the link of " + user, read: read, try: read}, allowed)
	if a.linger(); a.oneIn(2) {
		a.write(ctx, a.anyNode(), g, denied, a.asUser(user, http.MethodDelete, "/v1/links/"+link.ID, nil))
	}
}
