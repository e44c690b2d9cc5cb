package api

func (a *API) search(r *request) (any, error) {
	return r.calls.Search(r.Context(), r.who, r.URL.Query().Get("name"))
}
