-- name_words has the words of a name as user.Words gives them, each after a space. It holds while words_of equals name. A node of an earlier
-- release writes neither, and the index finds the rows that it has left behind.

-- +goose Up
-- +goose StatementBegin
ALTER TABLE users ADD COLUMN name_words TEXT NOT NULL DEFAULT '';
ALTER TABLE users ADD COLUMN words_of TEXT NOT NULL DEFAULT '';
CREATE INDEX users_without_words ON users (id) WHERE words_of <> name;
-- +goose StatementEnd
