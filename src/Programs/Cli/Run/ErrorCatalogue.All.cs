namespace Membership.Cli.Run;

/// <content>The list of all errors, for <c>mbr explain</c> and the manual.</content>
internal static partial class ErrorCatalogue
{
    /// <summary>All catalogue entries, sorted by code.</summary>
    public static IReadOnlyList<ErrorEntry> All => field ??=
    [
        InvalidCommandLine, NotADuration, NotASize, OutOfRange, ConflictingOptions, SocketPathTooLong, BadNodeList, NoPayload,
        BadName, KeyIdTaken, UnknownErrorCode, NoSuchManPage, NoSuchNode, BadGroupName, ConnectedToWrongNode, NoSuchResource, BadNode,
        PowerOffNotConfirmed, NoSuchAgent, AgentUnusable, NoSuchBalancerOrServer,
        SocketMissing, ConnectionRefused, SocketPermissionDenied, NotASocket, NotADaemon, TimedOut, ConnectFailed, ConnectionLost,
        UntrustedSocketOwner,
        TlsFilesMissing, TlsFileUnusable, ServerUntrusted, CertificateRefused,
        PermissionDenied, NotFound, Unsupported, InvalidDaemonState, TemporarilyUnavailable, DaemonFailed, InvalidResponse, LeaveTimedOut,
        ResourceWaitTimedOut, ResourceTargetNotReached, ReloadTimedOut, InvalidConfiguration,
        ReloadRefused, ResourceGroupsNotMoved, LockLost, CommandNotStarted, LockNotHeld,
        PowerWaitTimedOut, PowerStateNotReached, FenceDevicesUnresponsive, ServerWaitTimedOut, ReloadOfPendingEdit,
        CommandMissedNodes,
        SlowReaderDisconnected, SendFailed, StreamEnded, Interrupted, GroupReaderDisconnected, GroupJoinRefused,
        FileExists, CannotWriteFile, CannotReadFile, BadKeyFile, OutputFailed, ImportFailed, CannotEditConfiguration,
        ConfigurationEditRejected, FileChangedConcurrently, CaCertificateNotValid,
        DaemonExecutableMissing, DaemonExecutableFailed,
        MessageOrderViolated, BenchmarkMeasuredNothing,
        NotManaged, LocalRootRequired, ProposedConfigurationInvalid, ConfigurationRefused, ConfigurationConflict, ApplyOutcomeUnknown,
        ApplyTimedOut, NoSuchVersion, FileEditedByHand, ChangeNotConfirmed, EditorFailed, RotationStopped, ChangeWeakensCluster,
        MalformedToken, InvitationUnreachable, WrongInvitation, TokenRejected, JoinFailed, InvitationExpired, CannotListenForJoin,
        HostInUse, SetupFailed, LoginDisabled, PageNotServed, CannotServePage, PageServerFailed,
        NoSuchCheckpoint, CheckpointConflict, CheckpointFenced, CheckpointsFull, CheckpointsUnavailable, CheckpointOutcomeUnknown,
        CheckpointNameReserved, CheckpointInUse,
        NoSuchState, StateInUse, StateUnreadable, StateListsReplicas, StateNotCleared,
        NoFreeDemoPort, OtherMember, BadBackup, RestoreRefused, BackupLacksCheckpoints, BackupIsPoorer, InternalError,
    ];
}
