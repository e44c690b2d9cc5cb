-- The tokens with which a device has opened its inbox or set its push address. Signing the device out ends them.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE devices ADD COLUMN token TEXT NOT NULL DEFAULT ''; -- each user.TokenID, and a space
-- +goose StatementEnd
