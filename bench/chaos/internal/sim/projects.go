package sim

import (
	"context"
	"net/http"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// createProject returns the path of a new project and its first key.
func (a *actor) createProject(ctx context.Context) (path string, key apiKey, ok bool) {
	id := a.newName("p")
	var made struct{ Key apiKey }
	ok = a.change(ctx, a.anyNode(), ruleProject, asOperator(http.MethodPost, "/v1/projects", object{"id": id, "name": "v0"})).decode(&made)
	return "/v1/projects/" + id, made.Key, ok
}

func (a *actor) addKey(rule Rule, key apiKey) *register {
	return a.addRight(rule, key.ID, a.sign(key, "alice", token.Grant{RoomJoin: true, Room: "lobby"}))
}

// rotateKey is an operator who gives a project a second key, withdraws the first, and later renames the project.
func (a *actor) rotateKey(ctx context.Context) {
	path, key, ok := a.createProject(ctx)
	if !ok {
		return
	}
	first := a.addKey(ruleKey, key)
	name := a.addRegister(&register{rule: ruleProject, name: "the name of " + path, read: func(ctx context.Context, n *node) (string, reply) {
		var got struct{ Project struct{ Name string } }
		answer := a.poll(ctx, n, asOperator(http.MethodGet, path, nil))
		if !answer.decode(&got) && answer.status == http.StatusNotFound {
			return absent, answer
		}
		return got.Project.Name, answer
	}}, "v0")
	a.pause()
	var added struct{ Key apiKey }
	if a.change(ctx, a.anyNode(), ruleKey, asOperator(http.MethodPost, path+"/keys", object{})).decode(&added) {
		a.addKey(ruleKey, added.Key)
	}
	a.linger()
	a.write(ctx, a.anyNode(), first, denied, asOperator(http.MethodDelete, path+"/keys/"+key.ID, nil))
	a.linger()
	a.linger()
	a.write(ctx, a.anyNode(), name, "v1", asOperator(http.MethodPatch, path, object{"name": "v1"}))
}

// manageProject is an operator who suspends a project, and may resume or delete it.
func (a *actor) manageProject(ctx context.Context) {
	if a.oneIn(2) {
		return
	}
	path, key, ok := a.createProject(ctx)
	if !ok {
		return
	}
	g := a.addKey(ruleProject, key)
	a.linger()
	a.write(ctx, a.anyNode(), g, denied, asOperator(http.MethodPatch, path, object{"state": "suspended"}))
	if a.linger(); a.oneIn(2) {
		a.write(ctx, a.anyNode(), g, allowed, asOperator(http.MethodPatch, path, object{"state": "active"}))
	}
	if a.pause(); a.oneIn(3) {
		a.write(ctx, a.anyNode(), g, denied, asOperator(http.MethodDelete, path, nil))
	}
}
