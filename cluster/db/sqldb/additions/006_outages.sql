-- The times of call.Quality, in milliseconds. A node of an earlier release neither writes nor reads them.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE qualities ADD COLUMN connected_ms BIGINT NOT NULL DEFAULT 0;
ALTER TABLE qualities ADD COLUMN outage_ms BIGINT NOT NULL DEFAULT 0;
ALTER TABLE qualities ADD COLUMN bridged_ms BIGINT NOT NULL DEFAULT 0;
-- +goose StatementEnd
