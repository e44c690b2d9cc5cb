package api

import "github.com/meridian-sfu/meridian/services/calls/call"

func (a *API) putKey(r *request) (any, error) {
	var key call.NewKey
	if err := r.decode(&key); err != nil {
		return nil, err
	}
	c, err := r.calls.PutKey(r.context(), r.who, r.PathValue("id"), &key)
	if err != nil {
		return nil, err
	}
	return callBody{Call: r.view(c)}, nil
}

func (a *API) askForKey(r *request) (any, error) {
	var body struct {
		PublicKey string `json:"public_key"`
	}
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	c, err := r.calls.AskForKey(r.context(), r.who, r.PathValue("id"), body.PublicKey)
	if err != nil {
		return nil, err
	}
	return callBody{Call: r.view(c)}, nil
}
