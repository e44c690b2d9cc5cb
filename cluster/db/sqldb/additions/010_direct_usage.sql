-- The part of connected_ms in which participants got their media on a direct path. A node of an earlier release counts none, and loses the figure
-- of a day whose rows it adds up.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE usage_days ADD COLUMN direct_ms BIGINT NOT NULL DEFAULT 0;
-- +goose StatementEnd
