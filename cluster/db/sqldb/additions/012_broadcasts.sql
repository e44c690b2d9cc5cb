-- Links to watch a room. Times are milliseconds since 1970.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE broadcasts (
    id             TEXT PRIMARY KEY, -- a hash of the code
    project        TEXT NOT NULL,
    room           BYTEA NOT NULL,   -- its name in the project
    code           TEXT NOT NULL,
    title          TEXT NOT NULL,
    webrtc_viewers BIGINT NOT NULL,
    end_encryption BOOLEAN NOT NULL,
    version        BIGINT NOT NULL,
    created_at     BIGINT NOT NULL,
    expires_at     BIGINT NOT NULL   -- 1 once it is withdrawn, which no slow clock undoes
);
CREATE INDEX broadcasts_room ON broadcasts (project, room);
CREATE INDEX broadcasts_created_at ON broadcasts (created_at);
-- +goose StatementEnd
