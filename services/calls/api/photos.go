package api

import (
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/internal/photo"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

const (
	photoTimeout = time.Minute
	maxUploads   = 8 // at once on a node, which bounds their memory
)

var (
	errPhotoSize = httpapi.Coded(http.StatusRequestEntityTooLarge, "invalid", "the photo has more than 16 MiB", "send a smaller one; 256 × 256 pixels are kept")
	errPhotoType = httpapi.Coded(http.StatusUnsupportedMediaType, "invalid", "the photo is no JPEG, PNG or WebP image", "send the image itself as the body")
	errUploads   = httpapi.Coded(http.StatusTooManyRequests, "too_many", "this node receives too many photos at once", "try again in a moment")
)

func (a *API) photoRoutes() []route {
	return []route{
		{"GET /v1/users/{id}/photo", userOrBackend, http.StatusOK, a.getPhoto},
		{"PUT /v1/users/{id}/photo", userOrBackend, http.StatusOK, a.putPhoto},
		{"DELETE /v1/users/{id}/photo", userOrBackend, http.StatusNoContent, a.deletePhoto},
	}
}

func (a *API) getPhoto(r *request) (any, error) {
	id := r.PathValue("id")
	if id == "me" && r.who.User != "" {
		id = r.who.User
	}
	if err := user.CheckID("the user", id); err != nil {
		return nil, calls.Invalid(err)
	}
	jpeg, err := r.calls.Photo(r.Context(), r.who, id)
	if err != nil {
		return nil, err
	}
	r.w.Header().Set("Content-Type", "image/jpeg")
	_, _ = r.w.Write(jpeg) // fails only if the client is gone
	return written{}, nil
}

func (a *API) putPhoto(r *request) (any, error) {
	if err := r.subject(); err != nil {
		return nil, err
	}
	if r.ContentLength > photo.MaxBytes {
		return nil, errPhotoSize
	}
	select {
	case a.uploads <- struct{}{}:
		defer func() { <-a.uploads }()
	default:
		return nil, errUploads
	}
	control := http.NewResponseController(r.w)
	_ = control.SetReadDeadline(time.Now().Add(photoTimeout)) // not supported by every ResponseWriter
	image, err := io.ReadAll(http.MaxBytesReader(r.w, r.Body, photo.MaxBytes))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, errPhotoSize
	} else if err != nil {
		return nil, calls.Invalid(errors.New("the request is incomplete"))
	}
	_ = control.SetReadDeadline(time.Time{})
	jpeg, err := photo.Make(r.Context(), image)
	if errors.Is(err, photo.ErrFormat) {
		return nil, errPhotoType
	} else if err != nil {
		return nil, calls.Invalid(err)
	}
	u, err := a.update(r, store.Update{Photo: &jpeg}, "")
	if err != nil {
		return nil, err
	}
	return describeUser(u), nil
}

func (a *API) deletePhoto(r *request) (any, error) {
	if err := r.subject(); err != nil {
		return nil, err
	}
	_, err := a.update(r, store.Update{Photo: &[]byte{}}, "")
	return nil, err
}
