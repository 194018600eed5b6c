namespace Membership.Cli.Run;

/// <content>The errors of <c>mbr checkpoint</c>.</content>
internal static partial class ErrorCatalogue
{
    public static readonly ErrorEntry NoSuchCheckpoint = new("MB1881", ExitCode.NotFound,
        "checkpoint {name} does not exist",
        "its name is wrong, or it was never written or has been deleted",
        "see mbr checkpoint list");

    public static readonly ErrorEntry CheckpointConflict = new("MB1882", ExitCode.Failed,
        "nothing was changed: {detail}",
        "another client has changed the checkpoint since it was read",
        "read it again with mbr checkpoint get --json");

    public static readonly ErrorEntry CheckpointFenced = new("MB1883", ExitCode.Failed,
        "the change was fenced: {detail}",
        "a later holder of the lock has written the checkpoint",
        "hold the lock and give its token with --token, or give the stored token to override its holder");

    public static readonly ErrorEntry CheckpointsFull = new("MB1884", ExitCode.BadData,
        "the value was not stored: {detail}",
        "a value holds at most 2 KiB, and all checkpoints together 128 KiB",
        "store less, or make room with mbr checkpoint delete");

    public static readonly ErrorEntry CheckpointsUnavailable = new("MB1885", ExitCode.TemporaryFailure,
        "the request was not served: {detail}",
        "checkpoints need quorum and enough of the disks that store them; nothing was changed",
        "see mbr status");

    public static readonly ErrorEntry CheckpointOutcomeUnknown = new("MB1886", ExitCode.TimedOut,
        "the outcome is unknown: {detail}",
        "the change was sent, and may or may not take effect",
        "see mbr status, then mbr checkpoint list");

    public static readonly ErrorEntry CheckpointNameReserved = new("MB1887", ExitCode.Failed,
        "the value was not stored: names that begin with {prefix} are reserved",
        "the SDK lists the replicas of a state in such a checkpoint, and could not start with another value",
        "choose another name");

    public static readonly ErrorEntry CheckpointInUse = new("MB1888", ExitCode.Failed,
        "nothing was deleted: the lock of checkpoint {name} is in use",
        "its holder would lose its position",
        "narrow the pattern, or stop the application");
}
