// Package roomsapi carries out what the server API asks of rooms and their participants. Package api has read and
// authorised the request, and the directory forwards it to the room's owner.
package roomsapi
