-- push_key finds an address of APNs by its VoIP token. This finds it by the beginning of its alert token, which follows {"service":"apns","token":"

-- +goose Up
-- +goose StatementBegin
CREATE INDEX devices_alert_token ON devices (lower(substr(push, 28, 32)));
-- +goose StatementEnd
