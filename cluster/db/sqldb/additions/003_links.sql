-- Links to meetings. Times are milliseconds since 1970.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE links (
    id         TEXT PRIMARY KEY, -- a hash of the code
    code       TEXT NOT NULL,
    user_id    TEXT NOT NULL,
    title      TEXT NOT NULL,
    call_id    TEXT NOT NULL, -- the only call into which it leads, or empty
    started    TEXT NOT NULL, -- the latest call that was started with it, or empty
    request    TEXT NOT NULL, -- the call.RequestID that made it, or empty
    created_at BIGINT NOT NULL,
    expires_at BIGINT NOT NULL
);
CREATE INDEX links_user_id ON links (user_id);
CREATE INDEX links_expires_at ON links (expires_at);
-- +goose StatementEnd
