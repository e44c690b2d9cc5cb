-- Projects. The column is empty for the default project, so all that an earlier release has written, or writes, belongs to that.
--
-- Primary keys stay, so the IDs of users, calls and links and the names of secrets are stored as mesh.Project.Qualify gives them. The calls of a
-- project are then a range of the indexes that exist, and their tables, which are the large ones, are not read here.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE users ADD COLUMN project TEXT NOT NULL DEFAULT '';
ALTER TABLE devices ADD COLUMN project TEXT NOT NULL DEFAULT '';
ALTER TABLE consents ADD COLUMN project TEXT NOT NULL DEFAULT '';
ALTER TABLE links ADD COLUMN project TEXT NOT NULL DEFAULT '';
ALTER TABLE secrets ADD COLUMN project TEXT NOT NULL DEFAULT '';
ALTER TABLE calls ADD COLUMN project TEXT NOT NULL DEFAULT '';
ALTER TABLE call_users ADD COLUMN project TEXT NOT NULL DEFAULT '';
ALTER TABLE qualities ADD COLUMN project TEXT NOT NULL DEFAULT '';
CREATE INDEX users_project ON users (project);
CREATE INDEX users_project_used_at ON users (project, used_at) WHERE project <> '';
CREATE INDEX devices_project_used_at ON devices (project, used_at) WHERE project <> '';
CREATE INDEX links_project ON links (project) WHERE project <> '';

-- No release has written timelines before. The room, identity, user and call of a leg are qualified. A block belongs to the project of its leg.
ALTER TABLE session_legs ADD COLUMN project TEXT NOT NULL DEFAULT '';
DROP INDEX session_legs_began;
DROP INDEX session_legs_long;
DROP INDEX session_blocks_from_ms;
CREATE INDEX session_legs_began ON session_legs (project, began);
CREATE INDEX session_legs_long ON session_legs (project, long_until, began) WHERE long_until IS NOT NULL;
-- +goose StatementEnd
