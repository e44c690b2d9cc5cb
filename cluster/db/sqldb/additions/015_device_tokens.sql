-- The token with which a device has last opened its inbox or set its push address. Signing the device out ends it.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE devices ADD COLUMN token TEXT NOT NULL DEFAULT ''; -- a user.TokenID, or empty
-- +goose StatementEnd
