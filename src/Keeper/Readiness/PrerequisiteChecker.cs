using System.Net;
using Membership.Keeper.Addresses;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Readiness;

/// <summary>Finds out, without starting anything, whether this host has what a resource needs.</summary>
/// <param name="getUnitLoadState">Returns a unit's LoadState as of the last scan, or null if it is unknown.</param>
internal sealed class PrerequisiteChecker(
    InterfaceMonitor interfaces, Func<string, string?> getUnitLoadState, IReadOnlyList<IResourceType> types)
{
    private const UnixFileMode AnyExecute = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>The directories of the operating system. No resource mounts a file system there.</summary>
    private static readonly string[] SystemDirectories = ["/usr/bin/", "/usr/sbin/", "/usr/lib/", "/bin/", "/sbin/", "/lib/", "/etc/"];

    /// <summary>Returns the check for a resource. Null if it needs nothing, or if its settings are invalid, as its start reports.</summary>
    public PrerequisiteCheck? CreateCheck(KeeperCommand.AddReadinessTarget target)
    {
        try
        {
            var check = target.Type switch
            {
                "systemd" when SystemdSettings.Parse(target.Settings).Unit is var unit => new(target.Name, false, () => CheckUnit(unit)),
                "ip" when IpSettings.Parse(target.Settings) is var (address, prefixLength, name) =>
                    new(target.Name, false, () => CheckInterface(target, address, prefixLength, name)),
                "script" => CreateFileCheck(target, PrerequisiteFault.ScriptMissing, GetScriptPaths(ScriptSettings.Parse(target.Settings))),
                "process" => CreateFileCheck(target, PrerequisiteFault.ProgramMissing, [ProcessSettings.Parse(target.Settings).Command[0]]),
                "hook" when HookSettings.Parse(target.Settings).Started is [var program, ..] =>
                    CreateFileCheck(target, PrerequisiteFault.ProgramMissing, [program]),
                _ => types.FirstOrDefault(type => type.Name == target.Type)?.CreateReadinessCheck(target),
            };
            // The link check of an address must not depend on a file system.
            return target.Type != "ip" && ResourceCommonSettings.Parse(target.Settings).Health?.Command is [var command, ..]
                && CreateFileCheck(target, PrerequisiteFault.ProgramMissing, [command]) is { } health
                ? health with { FindFault = () => check?.FindFault() ?? health.FindFault() }
                : check;
        }
        catch (ResourceException)
        {
            return null;
        }
    }

    private static string[] GetScriptPaths(ScriptSettings settings) => settings.Script[0] == '/'
        ? [settings.Script]
        : [.. ScriptService.SearchPaths.Select(directory => Path.Combine(directory, settings.Script))];

    /// <summary>Returns the check that an executable file exists. Null if an earlier resource may provide the file.</summary>
    /// <param name="paths">The places of the file. One of them is enough.</param>
    public static PrerequisiteCheck? CreateFileCheck(KeeperCommand.AddReadinessTarget target, PrerequisiteFault fault, string[] paths) =>
        target.StartsAfterOthers && !paths.All(IsInSystemDirectory)
            ? null
            : new PrerequisiteCheck(target.Name, true, () => paths.Any(MayBeExecutable) ? null : fault);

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

    private PrerequisiteFault? CheckUnit(string unit) => getUnitLoadState(unit) switch
    {
        "not-found" => PrerequisiteFault.UnitMissing,
        "masked" => PrerequisiteFault.UnitMasked,
        _ => null,
    };

    private PrerequisiteFault? CheckInterface(KeeperCommand.AddReadinessTarget target, IPAddress address, int prefixLength, string? name)
    {
        try
        {
            var nic = name is null ? interfaces.GetByRoute(address) : interfaces.GetByName(name);
            if (!interfaces.HasCarrier(nic)) return PrerequisiteFault.NoCarrier;
            if (prefixLength == 0) _ = interfaces.GetPrefixLength(nic, address);
            return null;
        }
        catch (ResourceException)
        {
            return target.StartsAfterOthers ? null : PrerequisiteFault.InterfaceMissing;
        }
    }
}

/// <summary>The readiness check of one resource.</summary>
/// <param name="ReadsFiles">The check blocks for as long as a file system hangs.</param>
/// <param name="FindFault">Runs the check. Returns null if nothing is known to be missing.</param>
internal sealed record PrerequisiteCheck(string Name, bool ReadsFiles, Func<PrerequisiteFault?> FindFault);
