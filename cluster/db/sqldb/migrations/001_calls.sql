-- Times are milliseconds since 1970; 0 is never. The statements are valid in SQLite and PostgreSQL.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE users (
    id       TEXT PRIMARY KEY,
    name     TEXT NOT NULL,
    settings TEXT NOT NULL, -- JSON of user.Settings
    version  BIGINT NOT NULL,
    seen_at  BIGINT NOT NULL,
    used_at  BIGINT NOT NULL -- last seen or changed, for retention
);
CREATE INDEX users_used_at ON users (used_at);

CREATE TABLE devices (
    user_id    TEXT NOT NULL,
    id         TEXT NOT NULL,
    push       TEXT NOT NULL, -- JSON of user.Address, or empty
    push_key   TEXT,          -- hash of its Key
    read_until BIGINT NOT NULL,
    used_at    BIGINT NOT NULL,
    PRIMARY KEY (user_id, id)
);
CREATE INDEX devices_push_key ON devices (push_key);

CREATE TABLE consents (
    user_id  TEXT NOT NULL,
    purpose  TEXT NOT NULL,
    device   TEXT NOT NULL,
    given    BOOLEAN NOT NULL,
    place    TEXT NOT NULL,
    given_at BIGINT NOT NULL,
    PRIMARY KEY (user_id, purpose, device)
);

CREATE TABLE calls (
    id         TEXT PRIMARY KEY, -- begins with the time of its start
    revision   BIGINT NOT NULL,
    changed_at BIGINT NOT NULL,
    outcome    TEXT NOT NULL,
    cause      TEXT NOT NULL,
    answered   BIGINT NOT NULL, -- 0 or 1
    talked_ms  BIGINT NOT NULL,
    record     TEXT NOT NULL -- JSON of call.Record
);

CREATE TABLE call_users (
    user_id TEXT NOT NULL,
    call_id TEXT NOT NULL,
    PRIMARY KEY (user_id, call_id)
);
CREATE INDEX call_users_call_id ON call_users (call_id);

CREATE TABLE qualities (
    call_id   TEXT NOT NULL,
    user_id   TEXT NOT NULL,
    region    TEXT NOT NULL,
    network   TEXT NOT NULL,
    reported  BOOLEAN NOT NULL,
    loss      DOUBLE PRECISION NOT NULL,
    jitter_ms DOUBLE PRECISION NOT NULL,
    delay_ms  DOUBLE PRECISION NOT NULL,
    freezes   BIGINT NOT NULL,
    mos       DOUBLE PRECISION NOT NULL,
    PRIMARY KEY (call_id, user_id)
);
-- +goose StatementEnd
