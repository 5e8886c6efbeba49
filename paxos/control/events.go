package control

// EventsStatus describes a replica's ring of events, and its remote followers.
type EventsStatus struct {
	Oldest uint64 `json:"oldest"` // index of the oldest event in the ring
	Next   uint64 `json:"next"`   // index of the next one

	Followers int    `json:"followers"`
	MaxLag    uint64 `json:"max_lag"` // events that it has yet to send to one follower

	// The requests that it has refused. A follower then asks the other replicas.
	Gone         uint64 `json:"gone"`          // the ring no longer has the event
	OtherHistory uint64 `json:"other_history"` // the position is of another history
	Busy         uint64 `json:"busy"`          // it did not serve, or had too many followers
}
