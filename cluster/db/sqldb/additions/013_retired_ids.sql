-- The IDs of users who were erased or have expired. An invitation by name gives none of them to a newcomer.

-- +goose Up
-- +goose StatementBegin
CREATE TABLE retired_ids (
    project TEXT NOT NULL,
    digest  TEXT NOT NULL, -- 24 bits of the SHA-256 of the stored ID, in hexadecimal
    PRIMARY KEY (project, digest)
);
-- +goose StatementEnd
