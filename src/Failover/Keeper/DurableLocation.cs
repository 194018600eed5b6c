namespace Membership.Keeper;

/// <summary>Chooses the place of the keeper's files that must survive a reboot.</summary>
internal static class DurableLocation
{
    /// <summary>Returns the state directory of the keeper's unit. Without that unit, the keeper's own directory serves.</summary>
    public static string Find(string runtimeDirectory) =>
        Environment.GetEnvironmentVariable("STATE_DIRECTORY") is { } state && Path.GetFileName(state) == "membership-keeper"
            ? state
            : runtimeDirectory;
}
