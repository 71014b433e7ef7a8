package format

import "errors"

// The tables of the store that a start reads, and the versions of their values.
const (
	BanTable = "bans"

	// BarrierTable never has a value. Deleting one is a write that the store syncs, and with it all
	// earlier ones of the same shard.
	BarrierTable = "barrier"
	Ban          = Version(1)

	ClockTable = "clock"
	Clock      = Version(1)

	// The keys are the names of the documents "bridges", "access" and "dismissed".
	ConsoleTable = "console"
	Console      = Version(1)

	FlowTable = "flow/made"
	Flows     = Version(3)

	FlowMailboxTable = "flow/mailboxes"
	FlowMailbox      = Version(1)

	FlowBirthTable = "flow/births"
	FlowBirth      = Version(1)

	FlowBackfillTable = "flow/backfills"
	FlowBackfill      = Version(1)

	FlowEditTable = "flow/edits"
	FlowEdit      = Version(1)

	// The values are the offsets of a source. FlowRecord is the version of its queued records.
	FlowSourceTable = "flow/sources"
	FlowSource      = Version(1)
	FlowRecord      = Version(1)

	BridgeMailboxTable = "bridge/mailboxes"
	BridgeMailbox      = Version(1)

	BridgeTopicsTable = "bridge/topics"
	BridgeTopics      = Version(1)

	// The one value has the host name for the default client ids of bridges, in the image.
	BridgeHostTable = "bridge/host"
	BridgeHost      = Version(1)

	// The values have the filters whose first connect is still to come.
	BridgeTransferTable = "bridge/transfers"
	BridgeTransfer      = Version(1)

	// The document of streams and queues is in ConsoleTable, under the key "streams".
	Streams = Version(1)

	// The document that says who learns and tries rules is in ConsoleTable, under the key
	// "learning". What a node has recorded is in a file beside the store.
	Learning       = Version(1)
	LearningRecord = Version(1)

	LogTable = "stream/logs"
	Log      = Version(1)

	// The values describe the mailboxes and logs that are kept without a definition.
	RetiredTable = "retired"
	Retired      = Version(1)

	// The values are the wills of clean sessions. They are binary, and begin with their version.
	WillTable = "wills"
	Will      = Version(1)
)

// The tables that may be large. Their values are checked when they are read.
const (
	TenantTable     = "tenant"
	TenantUserTable = "tenant/users"
	TenantRoomTable = "tenant/rooms"
	Tenant          = Version(1)

	UsageTable = "tenant/usage"
	Usage      = Version(1)

	// The values are binary, and begin with their version.
	FlowStateTable = "flow/states"
	FlowState      = Version(1)

	// The keys have the topics whose retained messages the other broker of a bridge may lack.
	BridgeMarkTable = "bridge/marks"
	BridgeMark      = Version(1)

	// The values are binary, and begin with their version.
	BridgeLetterTable = "bridge/letters"
	BridgeLetter      = Version(1)

	ThingTables = "things/" // begins their names
	Things      = Version(1)
)

// RetiredLosses is the version of the file with the retired mailboxes that a node has deleted.
const RetiredLosses = Version(1)

// MigrationJournal is the version of the file in which unio migrate --from aws notes its progress.
const MigrationJournal = Version(1)

// Tables returns a check for the values of each table that a start reads. With them a store is
// refused before anything is written.
func Tables() map[string]func(data []byte) error {
	return map[string]func([]byte) error{
		BanTable: Ban.checkJSON, ClockTable: Clock.checkJSON, FlowTable: Flows.checkJSON,
		FlowMailboxTable: FlowMailbox.Check, BridgeMailboxTable: BridgeMailbox.Check,
		BridgeTopicsTable: BridgeTopics.checkJSON, FlowEditTable: FlowEdit.checkJSON,
		FlowBackfillTable: FlowBackfill.checkJSON,
		FlowBirthTable:    FlowBirth.checkJSON, ConsoleTable: Console.checkJSON,
		LogTable: Log.checkJSON, FlowSourceTable: FlowSource.checkJSON,
		RetiredTable: Retired.checkJSON, BridgeTransferTable: BridgeTransfer.checkJSON,
		BridgeHostTable: BridgeHost.checkJSON,
		WillTable:       Will.checkFirstByte,
	}
}

func (v Version) checkJSON(data []byte) error { return v.Unmarshal(data, new(any)) }

func (v Version) checkFirstByte(data []byte) error {
	if len(data) == 0 {
		return errors.New("expected a format version, but the value is empty")
	}
	return v.Reads(int(data[0]))
}
