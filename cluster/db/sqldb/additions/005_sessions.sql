-- The timelines of sessions. Times are milliseconds since 1970. Names are bytes, because they may contain NUL, and have to sort alike in both engines.
--
-- The row of a leg and that of its latest block are rewritten every few seconds. No index has a column that changes so often.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE session_legs (
    session     BYTEA NOT NULL,
    began       BIGINT NOT NULL,
    room        BYTEA NOT NULL,
    identity    BYTEA NOT NULL,
    user_id     BYTEA,
    call_id     BYTEA,
    group_key   TEXT NOT NULL, -- JSON: the region, network, SDK and version
    details     TEXT NOT NULL, -- JSON: the name, kind, system, browser, node and reason
    revision    BIGINT NOT NULL,
    until       BIGINT NOT NULL,
    long_until  BIGINT,        -- the end of the hour of until, if the leg has lasted more than two hours
    measured_ms BIGINT NOT NULL,
    bad_ms      BIGINT NOT NULL,
    outage_ms   BIGINT NOT NULL,
    score       DOUBLE PRECISION NOT NULL,
    PRIMARY KEY (session, began)
);
CREATE INDEX session_legs_began ON session_legs (began);
CREATE INDEX session_legs_room ON session_legs (room, began);
CREATE INDEX session_legs_identity ON session_legs (identity, began);
CREATE INDEX session_legs_user_id ON session_legs (user_id, began) WHERE user_id IS NOT NULL;
CREATE INDEX session_legs_call_id ON session_legs (call_id, began) WHERE call_id IS NOT NULL;
CREATE INDEX session_legs_long ON session_legs (long_until, began) WHERE long_until IS NOT NULL;

CREATE TABLE session_blocks (
    session BYTEA NOT NULL,
    began   BIGINT NOT NULL, -- of the leg
    from_ms BIGINT NOT NULL,
    data    BYTEA NOT NULL,
    PRIMARY KEY (session, began, from_ms)
);
CREATE INDEX session_blocks_from_ms ON session_blocks (from_ms);
-- +goose StatementEnd
