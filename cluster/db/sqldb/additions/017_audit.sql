-- The audit log. The rows stay when their project is deleted.
--
-- An erasure finds a line by the keys of the names in it (audit.Line.NameKeys). They and the position are bytes, because
-- they may contain NUL, and have to sort alike in both engines.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE audit_lines (
    pos             BYTEA PRIMARY KEY, -- the time, the node and the request
    project         TEXT NOT NULL,
    line            TEXT NOT NULL,     -- JSON
    identity_key    BYTEA,
    object_key      BYTEA,
    participant_key BYTEA,
    change_key      BYTEA
);
CREATE INDEX audit_lines_project ON audit_lines (project, pos);
CREATE INDEX audit_lines_identity ON audit_lines (project, identity_key, pos) WHERE identity_key IS NOT NULL;
CREATE INDEX audit_lines_object ON audit_lines (project, object_key, pos) WHERE object_key IS NOT NULL;
CREATE INDEX audit_lines_participant ON audit_lines (project, participant_key, pos) WHERE participant_key IS NOT NULL;
CREATE INDEX audit_lines_change ON audit_lines (project, change_key, pos) WHERE change_key IS NOT NULL;
-- +goose StatementEnd
