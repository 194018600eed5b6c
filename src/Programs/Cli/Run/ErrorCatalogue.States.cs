namespace Membership.Cli.Run;

/// <content>The errors of <c>mbr state</c>.</content>
internal static partial class ErrorCatalogue
{
    public static readonly ErrorEntry NoSuchState = new("MB1891", ExitCode.NotFound,
        "state {name} does not exist",
        "its name is wrong, or no application has replicated it yet",
        "see mbr state list");

    public static readonly ErrorEntry StateInUse = new("MB1892", ExitCode.Failed,
        "state {name} was not reset: process {process} still holds it",
        "a listed replica is connected, so the state is not lost",
        "if that process is frozen, let it continue; to empty the state while it runs, use mbr state clear {name}");

    public static readonly ErrorEntry StateUnreadable = new("MB1893", ExitCode.BadData,
        "checkpoint {checkpoint} is not a list of replicas",
        "another program or a newer release has written it",
        "upgrade mbr, or remove it with mbr checkpoint delete {checkpoint}");

    public static readonly ErrorEntry StateListsReplicas = new("MB1894", ExitCode.Failed,
        "the checkpoint was not changed: it lists the replicas of state {name}",
        "without that list, an empty replica could replace their data",
        "stop the replicas, and give up their copy with mbr state reset {name}");

    public static readonly ErrorEntry StateNotCleared = new("MB1895", ExitCode.Failed,
        "state {name} may not be empty: {problem}",
        "a replica is frozen, or has an SDK before 0.4.0, which keeps its copy",
        "see mbr state show {name}; stop or upgrade that replica, and run the command again");
}
