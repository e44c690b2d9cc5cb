-- What each project has used, by day and region. The rows stay when their project is deleted.
--
-- A row belongs to one counter of one process, and only grows, so it may be written twice or late. The rows of an old day are added up into those of
-- the counter ''.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE usage_days (
    day          TEXT NOT NULL, -- in UTC: 2026-12-31
    project      TEXT NOT NULL,
    region       TEXT NOT NULL,
    counter      TEXT NOT NULL,
    connected_ms BIGINT NOT NULL,
    bytes_in     BIGINT NOT NULL,
    bytes_out    BIGINT NOT NULL,
    recordings   BIGINT NOT NULL,
    recorded_ms  BIGINT NOT NULL,
    pushes       BIGINT NOT NULL,
    PRIMARY KEY (day, project, region, counter)
);
-- +goose StatementEnd
