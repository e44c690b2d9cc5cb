-- Whether a link to watch keeps a recording of what it broadcasts.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE broadcasts ADD COLUMN record BOOLEAN NOT NULL DEFAULT FALSE;
-- +goose StatementEnd
