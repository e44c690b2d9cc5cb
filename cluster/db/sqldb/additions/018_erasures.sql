-- The erasures of the last year, so that a backup has them: they end the user's earlier tokens.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE erasures (
    user_key  BIGINT PRIMARY KEY, -- the key in the deny list: 64 bits of a hash of project and ID
    project   TEXT NOT NULL,
    erased_at BIGINT NOT NULL
);
CREATE INDEX erasures_project ON erasures (project, erased_at);
-- +goose StatementEnd
