namespace Membership.Cli.Run;

/// <content>The list of all errors, for <c>mbr explain</c> and the manual.</content>
internal static partial class ErrorCatalogue
{
    /// <summary>All catalogue entries, sorted by code.</summary>
    public static IReadOnlyList<ErrorEntry> All => field ??=
    [
        CommandLine, NotADuration, NotASize, OutOfRange, OptionsExclude, SocketPathTooLong, BadNodeList, NoPayload,
        BadName, KeyIdTaken, NoSuchCode, NoSuchPage, NoSuchNode, BadGroupName, OtherNode, NoSuchResource, BadNode, NotConfirmed,
        SocketMissing, ConnectionRefused, SocketDenied, NotASocket, NotADaemon, TimedOut, ConnectFailed, ConnectionLost, ForeignServer,
        TlsIncomplete, TlsFileUnusable, ServerUntrusted, CertificateRefused,
        Refused, NotFound, NotOffered, WrongState, NotObtained, DaemonFailed, BadAnswer, StillThere,
        ResourceUnderWay, ResourceElsewhere, NoResources, ReloadUnderWay, FileHasMistakes, ReloadsKeysOnly, ReloadRefused, GroupsStay, LockLost, NotStarted, NotHeld,
        MachineUnderWay, MachineElsewise, DevicesSilent, NoFencing,
        CutOff, SendFailed, StreamEnded, Interrupted, GroupCutOff, GroupRefused,
        FileExists, CannotWrite, CannotRead, BadKeyFile, OutputFailed, ImportFailed, CannotChange, ChangeRefused, FileChanged, AuthorityNotInForce,
        DaemonProgramMissing, DaemonProgramFailed,
        OrderBroken, NothingMeasured,
        NoDemoPort, Defect,
    ];
}
