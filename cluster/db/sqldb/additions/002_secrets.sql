-- Secrets that must last as long as the rows that depend on them: the private key for Web Push.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE secrets (
    name  TEXT PRIMARY KEY,
    value TEXT NOT NULL
);
-- +goose StatementEnd
