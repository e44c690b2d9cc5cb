package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file reads the bodies of the routes of projects, and applies a JSON merge patch (RFC 7396) to a project.

const maxProjectBody = 64 << 10

// jsonObject is a JSON object as encoding/json decodes it.
type jsonObject = map[string]any

// editable has the fields of a project that a patch may change.
type editable struct {
	Name     string           `json:"name,omitempty"`
	State    project.State    `json:"state"`
	Limits   project.Limits   `json:"limits"`
	Settings project.Settings `json:"settings"`
}

// projectPatch is the body of PATCH /v1/projects/{id}.
type projectPatch struct {
	editable
	precondition

	// These change single receivers, so that two writers keep each other's.
	AddWebhooks    []project.Webhook `json:"add_webhooks"`
	RemoveWebhooks []project.Webhook `json:"remove_webhooks"`
}

// precondition lets a change apply only to the version of a project that its sender has read.
type precondition struct {
	Version *uint64 `json:"version"`
}

func (c precondition) check(p *project.Project) error {
	if c.Version != nil && *c.Version != p.Version {
		return httpapi.New(http.StatusConflict, "the project was changed after it was read", "nothing was changed; look at it, and try again")
	}
	return nil
}

// changeWebhooks returns a list without the receivers that the patch removes, and with those that it adds.
func (pp *projectPatch) changeWebhooks(hooks []project.Webhook) ([]project.Webhook, error) {
	for _, hook := range pp.RemoveWebhooks {
		i := slices.IndexFunc(hooks, func(h project.Webhook) bool {
			return h.URL == hook.URL && (hook.Key == "" || h.Key == hook.Key)
		})
		if exact := slices.Index(hooks, hook); exact >= 0 { // A URL may be listed with several keys.
			i = exact
		}
		if i < 0 {
			return nil, httpapi.New(http.StatusConflict, "the project lacks a receiver that is to be removed or replaced",
				"nothing was changed; somebody may have changed it meanwhile, so look at the project, and try again")
		}
		hooks = slices.Delete(hooks, i, i+1)
	}
	for _, hook := range pp.AddWebhooks {
		if !slices.Contains(hooks, hook) {
			hooks = append(hooks, hook)
		}
	}
	if len(hooks) == 0 {
		return nil, nil
	}
	return hooks, nil
}

// zeroWarnings explains each limit that a request sets to 0, because its sender may have meant to allow nothing.
func zeroWarnings(request jsonObject) (warnings []string) {
	for path, value := range changedFields(nil, request, "") {
		if path = strings.ToLower(path); value.New == 0.0 && strings.HasPrefix(path, "limits.") {
			warnings = append(warnings, path+": 0 means no limit, and does not forbid anything: the lowest limit is above 0")
		}
	}
	slices.Sort(warnings)
	return warnings
}

func (e editable) object() (o jsonObject) {
	text, _ := json.Marshal(e) // Its numbers have come from JSON, so none is NaN.
	_ = json.Unmarshal(text, &o)
	return o
}

// withoutSecrets returns a copy for the audit log. A URL keeps only its origin, since the rest often is a credential.
func (e editable) withoutSecrets() editable {
	s := &e.Settings
	for _, secret := range s.Secrets() {
		*secret = ""
	}
	urls := []*string{&s.Push.APNs.URL, &s.Push.FCM.URL}
	s.Webhooks = slices.Clone(s.Webhooks)
	for i := range s.Webhooks {
		urls = append(urls, &s.Webhooks[i].URL)
	}
	for _, text := range urls {
		u, err := url.Parse(*text)
		if *text = ""; err == nil && u.Host != "" {
			*text = u.Scheme + "://" + u.Host
		}
	}
	return e
}

// decode reads the body into a struct, and also returns it as an object. No body is an empty object. An unknown field is an error, since it may be a
// limit that the sender relies on. No error quotes a text of the body, which may be a secret.
func (c *projectChange) decode(into any) (jsonObject, error) { return decodeObject(c.Body, into) }

func decodeObject(from io.Reader, into any) (o jsonObject, err error) {
	body, err := io.ReadAll(io.LimitReader(from, maxProjectBody+1))
	switch {
	case err != nil:
		return nil, httpapi.New(http.StatusBadRequest, "the request is incomplete", "send it again")
	case len(body) > maxProjectBody:
		return nil, httpapi.New(http.StatusRequestEntityTooLarge, "the request has more than 64 KiB", "send only the fields that change")
	case len(bytes.TrimSpace(body)) == 0:
		return jsonObject{}, nil
	}
	if err = json.Unmarshal(body, &o); err != nil || o == nil {
		hint := "correct the request"
		if bad, ok := errors.AsType[*json.SyntaxError](err); ok {
			hint = fmt.Sprintf("correct it at byte %d: %v", bad.Offset, bad)
		}
		return nil, httpapi.New(http.StatusBadRequest, "the body is not a JSON object", hint)
	}
	if err = userinput.FieldsOf(into).CheckJSON(http.Header{}, body); err == nil {
		d := json.NewDecoder(bytes.NewReader(body))
		d.DisallowUnknownFields()
		err = d.Decode(into)
	}
	if wrong := new(json.UnmarshalTypeError); errors.As(err, &wrong) {
		if err = fmt.Errorf("%s cannot be a JSON %.40s", wrong.Field, wrong.Value); wrong.Type.Kind() == reflect.Int {
			err = fmt.Errorf("%w: it must be a whole number", err)
		}
	}
	if err != nil {
		return nil, httpapi.New(http.StatusBadRequest, fmt.Sprintf("%.200s", strings.TrimPrefix(err.Error(), "json: ")), "correct the request")
	}
	return o, nil
}

func (a *API) patchProject(c *projectChange) error {
	var asked projectPatch
	patch, err := c.decode(&asked)
	if err != nil {
		return err
	}
	c.describe(changedFields(nil, patch, ""), asked.State)
	var values audit.Values
	p, err := a.deps.Manager.Change(c.Context(), c.id, func(p *project.Project) error {
		if err := asked.check(p); err != nil {
			return err
		}
		before := editable{p.Name, p.State, p.Limits, p.Settings}
		var after editable
		text, err := json.Marshal(mergePatch(before.object(), patch))
		if err == nil {
			err = json.Unmarshal(text, &after)
		}
		if err != nil {
			return fmt.Errorf("api: apply a patch: %w", err)
		}
		if after.State != project.Active && after.State != project.Suspended {
			return httpapi.New(http.StatusBadRequest, "state is neither active nor suspended", "write one of them; DELETE /v1/projects/{id} deletes a project")
		}
		if after.Settings.Webhooks, err = asked.changeWebhooks(after.Settings.Webhooks); err != nil {
			return err
		}
		keepSecrets(&after.Settings, &before.Settings)
		c.describe(changedFields(before.object(), after.object(), ""), after.State)
		values = changedFields(before.withoutSecrets().object(), after.withoutSecrets().object(), "")
		p.Name, p.State, p.Limits, p.Settings = after.Name, after.State, after.Limits, after.Settings
		return nil
	})
	if err != nil {
		return err
	}
	if len(values) > 0 { // A refused request is logged without them, since a secret may have been put into the wrong field.
		c.entry.Values = &values
	}
	info := a.projectInfo(p)
	info.Warnings = append(info.Warnings, zeroWarnings(patch)...)
	httpapi.WriteJSON(c.response, http.StatusOK, ProjectAnswer{Project: info})
	return nil
}

// describe puts the names of the changed fields into the audit log. A change of the state is an action of its own.
func (c *projectChange) describe(changed audit.Values, state project.State) {
	fields := slices.Sorted(maps.Keys(changed))
	action, ok := map[project.State]string{project.Suspended: audit.ProjectSuspend, project.Active: audit.ProjectResume}[state]
	if i := slices.Index(fields, "state"); ok && i >= 0 {
		fields = slices.Delete(fields, i, i+1)
	} else {
		action = audit.ProjectUpdate
	}
	c.entry.Action, c.entry.Change = action, strings.Join(fields, " ")
}

// keepSecrets replaces each secret that was sent as project.Hidden by the one that is stored. Where there is none, the Manager refuses the word.
func keepSecrets(sent, stored *project.Settings) {
	for i, secret := range sent.Secrets() {
		if *secret == project.Hidden {
			*secret = cmp.Or(*stored.Secrets()[i], project.Hidden)
		}
	}
}

// mergePatch is MergePatch of RFC 7396 §2, and changes target. It ignores the case of names, as encoding/json does. An empty list removes its field, like null.
func mergePatch(target, patch any) any {
	changes, ok := patch.(jsonObject)
	if !ok {
		return patch
	}
	merged, ok := target.(jsonObject)
	if !ok {
		merged = jsonObject{}
	}
	for name, value := range changes {
		list, isList := value.([]any)
		if name = strings.ToLower(name); value == nil || isList && len(list) == 0 {
			delete(merged, name)
		} else {
			merged[name] = mergePatch(merged[name], value)
		}
	}
	return merged
}

// changedFields returns the values that differ between two objects, by their paths: "limits.rooms".
func changedFields(before, after jsonObject, prefix string) audit.Values {
	changed := audit.Values{}
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		was, had := before[name]
		is, has := after[name]
		innerBefore, _ := was.(jsonObject)
		innerAfter, _ := is.(jsonObject)
		if innerBefore != nil || innerAfter != nil {
			maps.Copy(changed, changedFields(innerBefore, innerAfter, prefix+name+"."))
		} else if had != has || !reflect.DeepEqual(was, is) {
			changed[prefix+name] = audit.Value{Old: was, New: is}
		}
	}
	return changed
}
