package call

// Claim is a caller's request for a name: see names.go. It is the Owner of its call.
type Claim struct {
	// These are valid once Continue has reported the end.
	Granted bool   // false: the cluster has MaxNames others, or the call was given up
	Tag     uint64 // of the last command that was applied under the name
	HasTag  bool   // false: none was

	caller *Caller
	text   string
	call   Call
}

// KeepName is KeepOrder for a stream with a name. Its owner starts no command until a Claim was
// granted, and ends the data of each with AppendTag.
//
// A call that ends as Fenced gives all others up. None of those was applied, or ever will be.
func (c *Caller) KeepName() {
	c.KeepOrder()
	c.lanes[Command].order.named = true
}

// AppendTag ends the data of a named caller's call. All parts of a command have its tag.
func AppendTag(data []byte, tag uint64) []byte { return le.AppendUint64(data, tag) }

// LongestName returns the length of the longest name that the caller can claim.
func (c *Caller) LongestName() int { return min(MaxName, c.Largest()-1-TagSize) }

// Claim begins to take a name from its present owner.
func (c *Caller) Claim(text string) *Claim {
	k := &Claim{caller: c, text: text}
	k.start(0)
	return k
}

func (k *Claim) start(expected uint64) {
	k.call = Call{Owner: k, Data: AppendTag(append([]byte{recordClaim}, k.text...), expected)}
	k.caller.Start(&k.call)
}

// Continue follows the end of the claim's call, and reports whether the claim has ended too.
// Otherwise it has started another call.
func (k *Claim) Continue() (ended bool) {
	if k.call.Status == 0 {
		return true
	}
	if k.call.Status != Result || len(k.call.Result) != nameHeader {
		k.start(0)
		return false
	}
	n := parseNameHeader(k.call.Result)
	if n.owner != 0 && n.owner != k.caller.id {
		k.start(n.owner)
		return false
	}
	k.Granted = n.owner != 0
	k.Tag = n.tag
	k.HasTag = n.hasTag
	return true
}

// Forget returns the data of a command that frees the caller's name.
func Forget() []byte { return AppendTag([]byte{recordForget}, 0) }
