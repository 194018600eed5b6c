using Membership.Keeper.Resources;
using Membership.Keeper.Services;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Systemd;

/// <summary>Waits for a package upgrade that has stopped a managed unit.</summary>
/// <remarks>
/// Some Debian packages stop their unit before they are unpacked, and do not start it again, because it is disabled. A start in between
/// would run half of the new version, beside the package's own conversion of the data. rpm packages restart their units in one step.
/// </remarks>
/// <param name="markerPath">A file that exists during the wait, because the same upgrade may restart the keeper.</param>
internal sealed class PackageUpgradeWait(UnitSet units, ServiceCommandRunner commands, string markerPath, RunContext run)
{
    /// <summary>apt holds this lock across its calls of dpkg, and dpkg takes it when it runs alone.</summary>
    private const string LockPath = "/var/lib/dpkg/lock-frontend";

    private const string DatabasePath = "/var/lib/dpkg/status";
    private const string QueryPath = "/usr/bin/dpkg-query";

    private static readonly string[] StatesQuery = [QueryPath, "--show", @"--showformat=${db:Status-Status} ${Package} ${Depends}\n"];

    private long? _beganAt = File.Exists(markerPath) ? run.Time.GetTimestamp() : null;
    private string[]? _packages;
    private bool _hasStartedUnit;

    public enum Step
    {
        /// <summary>No upgrade explains the unit's state.</summary>
        None,
        Wait,
        StartUnit,
    }

    /// <summary>Whether an upgrade has stopped the unit, and the unit has not run since.</summary>
    public bool IsActive => _beganAt is not null;

    /// <summary>Whether the wait is active and has not reached its limit.</summary>
    public bool HasTimeLeft => _beganAt is { } beganAt && run.Time.GetElapsedTime(beganAt) < KeeperEvent.Troubled.PackageUpgradeWaitMax;

    public async Task<Step> DecideAsync(ServiceStatus status, CancellationToken cancellationToken)
    {
        // A grouping unit is active without its parts, so an inherited wait ends only with a start.
        if (status.State == ServiceState.Running && (_hasStartedUnit || units.Cgroups.Any(static group => group.HasProcesses))) End();
        if (_hasStartedUnit || !(status.WasStoppedInOrder || (IsActive && status.State == ServiceState.Running))) return Step.None;
        var isInstalling = FileCalls.HasRecordLock(LockPath);
        if (isInstalling) _packages ??= await FindPackagesAsync(cancellationToken);
        if (!IsActive && (!isInstalling || _packages is [])) return Step.None;
        if (!IsActive) Begin();

        // The lock alone is no reason to wait: apt also holds it for other packages, and while needrestart asks its questions.
        if (isInstalling && HasTimeLeft && await HasUnfinishedPackageAsync(cancellationToken)) return Step.Wait;
        _hasStartedUnit = true;
        return Step.StartUnit;
    }

    public void End()
    {
        if (IsActive) File.Delete(markerPath);
        (_beganAt, _packages, _hasStartedUnit) = (null, null, false);
    }

    /// <summary>Returns the paths at which a package may have installed a unit, as patterns for dpkg.</summary>
    private static string[] GetFilePatterns(string unit) => unit.Split('@') is [var template, _]
        ? [$"*/systemd/system/{template}@{Path.GetExtension(unit)}"]
        : [$"*/systemd/system/{unit}", $"/etc/init.d/{Path.GetFileNameWithoutExtension(unit)}"];

    private void Begin()
    {
        try
        {
            File.WriteAllBytes(markerPath, []);
        }
        catch (IOException e)
        {
            run.Log($"a restarted keeper will not know of the package upgrade: {e.Message}");
        }

        _beganAt = run.Time.GetTimestamp();
    }

    /// <summary>Returns the packages that contain the units, or null if dpkg did not respond.</summary>
    private async Task<string[]?> FindPackagesAsync(CancellationToken cancellationToken)
    {
        var (exit, text) = await commands.QueryAsync(
            [QueryPath, "--search", .. units.Own.SelectMany(static unit => unit.Aliases).SelectMany(GetFilePatterns)], cancellationToken);
        if (exit?.ExitCode is not (0 or 1)) return null;   // 1 means that some pattern has no match
        return [.. from line in text.Split('\n') where line.Contains(": /", StringComparison.Ordinal) select line.Split(':', ',')[0]];
    }

    /// <summary>A package that depends on the unit's counts too, as postgresql-15 does for the units of postgresql-common.</summary>
    private async Task<bool> HasUnfinishedPackageAsync(CancellationToken cancellationToken)
    {
        var writtenAt = File.GetLastWriteTimeUtc(DatabasePath);
        if (_packages is not { } packages || await commands.QueryTextAsync(StatesQuery, cancellationToken) is not { } states) return true;

        // dpkg-query reads the database and then its journal. If dpkg merges the two in between, it reports the states before the upgrade.
        return File.GetLastWriteTimeUtc(DatabasePath) != writtenAt || states.Split('\n').Any(line =>
            line.Split(' ', ',', ':') is ["half-installed" or "unpacked" or "half-configured", .. var names]
            && names.Intersect(packages).Any());
    }
}
