-- The participant who has made a link to watch: as JSON, and the stored ID in hexadecimal, by which an erasure finds
-- the link. Both are empty for a backend's link and a withdrawn one.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE broadcasts ADD COLUMN maker TEXT NOT NULL DEFAULT '';
ALTER TABLE broadcasts ADD COLUMN maker_id TEXT NOT NULL DEFAULT '';
CREATE INDEX broadcasts_maker_id ON broadcasts (maker_id);
-- +goose StatementEnd
