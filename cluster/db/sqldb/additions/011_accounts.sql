-- Accounts with passkeys, and profile photos. The IDs of users are stored as in the table users.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE accounts (
    id      TEXT PRIMARY KEY, -- random
    project TEXT NOT NULL,
    people  TEXT NOT NULL,    -- users or operators
    user_id TEXT NOT NULL,
    version BIGINT NOT NULL,
    joined  BOOLEAN NOT NULL, -- it has a passkey
    record  TEXT NOT NULL     -- JSON of account.Account
);
CREATE UNIQUE INDEX accounts_user_id ON accounts (user_id, people);
CREATE INDEX accounts_project ON accounts (project, people, id);

CREATE TABLE photos (
    user_id TEXT PRIMARY KEY,
    project TEXT NOT NULL,
    jpeg    BYTEA NOT NULL
);
-- +goose StatementEnd
