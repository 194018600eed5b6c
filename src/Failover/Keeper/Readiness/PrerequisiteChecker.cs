using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Settings;

namespace Membership.Keeper.Readiness;

/// <summary>Finds out, without starting anything, whether this host has what a resource needs.</summary>
internal sealed class PrerequisiteChecker(IReadOnlyList<IResourceType> types, StateFileCheck stateFile)
{
    private const UnixFileMode AnyExecute = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>The directories of the operating system. No resource mounts a file system there.</summary>
    private static readonly string[] SystemDirectories = ["/usr/bin/", "/usr/sbin/", "/usr/lib/", "/bin/", "/sbin/", "/lib/", "/etc/"];

    /// <summary>Returns what keeps every resource from starting, or null. Blocks for as long as the keeper's file system hangs.</summary>
    public NotReadyCause? FindCommonFault() => stateFile.IsWritable() ? null : NotReadyCause.StateUnwritable;

    /// <summary>Returns the check for a resource. Null if it needs nothing, or if its settings are invalid, as its start reports.</summary>
    public PrerequisiteCheck? CreateCheck(KeeperCommand.AddReadinessTarget target)
    {
        try
        {
            var type = types.FirstOrDefault(each => each.Descriptor.Name == target.Type);
            var check = type?.CreateReadinessCheck(target);

            // The link check of an address must not depend on a file system.
            if (type is { Descriptor.IsAddress: true }) return check;
            if (ResourceCommonSettings.Parse(target.Settings).Health?.Command is [var command, ..])
                check = Combine(check, CreateFileCheck(target, NotReadyCause.HealthCommandMissing, [command]));
            return target.SecretFiles is { } secrets
                ? Combine(check, new(target.Name, true, () => secrets.All(InstalledSecrets.Exists) ? null : NotReadyCause.SecretMissing))
                : check;
        }
        catch (ResourceException)
        {
            return null;
        }
    }

    /// <summary>Returns the check that an executable file exists. Null if an earlier resource may provide the file.</summary>
    /// <param name="paths">The places of the file. One of them is enough.</param>
    public static PrerequisiteCheck? CreateFileCheck(KeeperCommand.AddReadinessTarget target, NotReadyCause fault, string[] paths) =>
        target.StartsAfterOthers && !paths.All(IsInSystemDirectory)
            ? null
            : new PrerequisiteCheck(target.Name, true, () => paths.Any(MayBeExecutable) ? null : fault);

    /// <summary>Returns true if the resource names a user or group that does not exist. Blocks while a directory service hangs.</summary>
    public static bool LacksAccount(KeeperCommand.AddReadinessTarget target)
    {
        try
        {
            var settings = ResourceCommonSettings.Parse(target.Settings);
            return new[] { settings.User, settings.Health?.User }.OfType<string>().Any(static user => Accounts.FindUser(user) is null)
                || new[] { settings.Group, settings.Health?.Group }.OfType<string>().Any(static name => Accounts.FindGroupId(name) is null);
        }
        catch (Exception e) when (e is ResourceException or IOException)
        {
            return false;   // Nothing is known to be missing. The start reports the error.
        }
    }

    private static PrerequisiteCheck? Combine(PrerequisiteCheck? first, PrerequisiteCheck? files) =>
        files is null ? first : (first ?? files) with { ReadsFiles = true, FindFault = () => first?.FindFault() ?? files.FindFault() };

    private static bool IsInSystemDirectory(string path) => SystemDirectories.Any(each => path.StartsWith(each, StringComparison.Ordinal));

    private static bool MayBeExecutable(string path)
    {
        try
        {
            return (File.GetUnixFileMode(path) & AnyExecute) != 0 && !Directory.Exists(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e is not (FileNotFoundException or DirectoryNotFoundException);
        }
    }
}

/// <summary>The readiness check of one resource.</summary>
/// <param name="ReadsFiles">The check blocks for as long as a file system hangs.</param>
/// <param name="FindFault">Runs the check. Returns null if nothing is known to be missing.</param>
internal sealed record PrerequisiteCheck(string Name, bool ReadsFiles, Func<NotReadyCause?> FindFault)
{
    /// <summary>Returns a task that completes when the result may have changed. Null if only the periodic check can tell.</summary>
    public Func<Task>? GetNextChange { get; init; }

    /// <summary>Updates the cached facts that <see cref="FindFault"/> reads. Null if it reads none.</summary>
    public Func<Task>? RefreshAsync { get; init; }

    /// <summary>Called when the resource becomes part of the configuration, and not if it is only proposed.</summary>
    public Action? OnWatched { get; init; }
}
