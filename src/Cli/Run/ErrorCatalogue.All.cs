namespace Membership.Cli.Run;

/// <content>The list of all errors, for <c>mbr explain</c> and the manual.</content>
internal static partial class ErrorCatalogue
{
    /// <summary>All catalogue entries, sorted by code.</summary>
    public static IReadOnlyList<ErrorEntry> All => field ??=
    [
        InvalidCommandLine, NotADuration, NotASize, OutOfRange, ConflictingOptions, SocketPathTooLong, BadNodeList, NoPayload,
        BadName, KeyIdTaken, NoSuchCode, NoSuchPage, NoSuchNode, BadGroupName, WrongNode, NoSuchResource, BadNode, NotConfirmed,
        SocketMissing, ConnectionRefused, SocketDenied, NotASocket, NotADaemon, TimedOut, ConnectFailed, ConnectionLost, UntrustedSocketOwner,
        TlsIncomplete, TlsFileUnusable, ServerUntrusted, CertificateRefused,
        PermissionDenied, NotFound, Unsupported, WrongState, TemporarilyUnavailable, DaemonFailed, InvalidResponse, LeaveTimedOut,
        ResourceWaitTimedOut, ResourceTargetNotReached, ResourcesUnsupported, ReloadTimedOut, InvalidConfiguration, ReloadsKeysOnly, ReloadRefused, GroupsNotMoved, LockLost, CommandNotStarted, LockNotHeld,
        PowerWaitTimedOut, PowerStateNotReached, FenceDevicesUnresponsive, FencingUnsupported,
        SlowReaderDisconnected, SendFailed, StreamEnded, Interrupted, GroupReaderDisconnected, GroupRefused,
        FileExists, CannotWrite, CannotRead, BadKeyFile, OutputFailed, ImportFailed, CannotChange, ChangeRefused, FileChanged, AuthorityNotValid,
        DaemonExecutableMissing, DaemonExecutableFailed,
        OrderBroken, NothingMeasured,
        NoDemoPort, InternalError,
    ];
}
