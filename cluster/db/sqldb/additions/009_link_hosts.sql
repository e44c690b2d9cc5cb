-- Who hosts the meetings of a link besides its owner, and who comes in without waiting. A node of an earlier release reads neither, so all but
-- the owner wait there. The IDs are stored as in the table links.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE links ADD COLUMN admission TEXT NOT NULL DEFAULT ''; -- empty for hosts only
CREATE TABLE link_hosts (
    link_id TEXT NOT NULL,
    user_id TEXT NOT NULL,
    project TEXT NOT NULL,
    PRIMARY KEY (link_id, user_id)
);
CREATE INDEX link_hosts_user_id ON link_hosts (user_id);
-- +goose StatementEnd
