using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Systemd;

/// <summary>
/// Writes runtime systemd drop-ins, valid until the next boot, for the cluster's units. They disable systemd's own restarts, raise its
/// timeouts to the configured ones, prevent a start without the unit's mounts, and make a shutdown stop the daemon first, so that it can
/// stop the units in the cluster's order.
/// </summary>
/// <remarks>
/// Thread-safe, except for <see cref="RemoveAllAsync"/>.
/// If the keeper cannot write drop-ins, it still detects a restart by systemd from the unit's restart count.
/// </remarks>
/// <param name="directory">
/// The keeper's runtime directory. It is part of the drop-in's name, so that each keeper on a host has its own files.
/// </param>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle, so it holds nothing to free.")]
internal sealed class UnitDropIns(string directory, ChildProcesses children, KeeperLog log, TimeProvider time)
{
    private const int FileNameLengthMax = 200;

    private static readonly TimeSpan CommandTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The interval for rechecking unit ordering, which an operator can change at any time, for example by enabling the daemon.
    /// </summary>
    private static readonly TimeSpan OrderCheckInterval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The drop-in's file name. systemd applies drop-ins from all directories in name order, so the prefix makes this one apply last.
    /// </summary>
    private readonly string _fileName = $"zz{KeepNameTail(directory.Replace('/', '-'))}.conf";

    private readonly ConcurrentDictionary<string, UnitTimeouts> _timeouts = [];
    private readonly ConcurrentDictionary<string, IReadOnlyList<string>> _mountPoints = [];
    private readonly ConcurrentDictionary<string, HoldFlag> _holds = [];
    private readonly SemaphoreSlim _updating = new(1);

    /// <summary>The mount points in the conditions that systemd may have for each unit. Replaced as a whole.</summary>
    private volatile Dictionary<string, IReadOnlyList<string>> _loadedConditions = [];
    private Dictionary<string, IReadOnlyList<string>> _writtenConditions = [];
    private volatile bool _haveSettingsChanged;
    private SortedSet<string> _appliedUnits = new(StringComparer.Ordinal);
    private SortedSet<string> _previousUnits = new(StringComparer.Ordinal);
    private bool _isFirstUpdate = true;
    private bool _mustReload;
    private long? _orderCheckedAt;   // When systemd last reported the unit ordering. Null if it did not respond.
    private HashSet<string> _loggedWarnings = [];   // The ordering warnings that were already logged.

    /// <summary>Returns whether a unit name is valid according to systemd.unit(5). Only valid names may be used in a file path.</summary>
    public static bool IsValidUnitName(string unit) =>
        unit.Length is > 0 and < 256 && unit[0] != '.'
        && unit.All(static character => char.IsAsciiLetterOrDigit(character) || character is ':' or '-' or '_' or '.' or '\\' or '@');

    /// <summary>Returns false for a directory in systemd's search path that is reserved for its generators or its own use.</summary>
    public static bool IsUnitDirectory(string path) =>
        path.EndsWith("/systemd/system", StringComparison.Ordinal) || path.EndsWith("/systemd/user", StringComparison.Ordinal);

    /// <summary>Sets the timeouts that the configuration gives a unit, for the next update.</summary>
    public void SetTimeouts(string unit, UnitTimeouts timeouts)
    {
        if (_timeouts.GetValueOrDefault(unit) != timeouts) (_timeouts[unit], _haveSettingsChanged) = (timeouts, true);
    }

    /// <summary>Returns the timeouts that the configuration gives a unit.</summary>
    public UnitTimeouts GetTimeouts(string unit) => _timeouts.GetValueOrDefault(unit);

    /// <summary>Sets the mount points that a unit needs, for the next update.</summary>
    public void SetMountPoints(string unit, IReadOnlyList<string> mountPoints)
    {
        if (_mountPoints.GetValueOrDefault(unit)?.SequenceEqual(mountPoints) != true)
            (_mountPoints[unit], _haveSettingsChanged) = (mountPoints, true);
    }

    /// <summary>Sets the hold flag of a unit's latest run.</summary>
    public void SetHoldFlag(string unit, HoldFlag hold) => _holds[unit] = hold;

    /// <summary>Updates the drop-ins at once if the unit's requires any other mount point, as it may just after a change.</summary>
    public async Task DropConditionsExceptAsync(string unit, IReadOnlyList<string> mountPoints)
    {
        if (_loadedConditions.GetValueOrDefault(unit)?.Except(mountPoints).Any() != true) return;
        await UpdateInTurnAsync(() =>
        {
            (_mountPoints[unit], _haveSettingsChanged) = (mountPoints, true);
            return _appliedUnits;
        });
    }

    /// <summary>Updates the drop-ins, so that exactly the given units have one.</summary>
    /// <param name="units">
    /// The units that are configured for this node or running on it. A drop-in is removed only after its unit is missing in two consecutive
    /// calls, because a unit in transition can briefly be in neither set.
    /// </param>
    public Task UpdateAsync(IEnumerable<string> units) => UpdateInTurnAsync(() =>
    {
        var current = new SortedSet<string>(units.Where(IsValidUnitName), StringComparer.Ordinal);
        SortedSet<string> wanted = new(current.Union(_previousUnits), StringComparer.Ordinal);
        _previousUnits = current;
        return wanted;
    });

    /// <summary>
    /// Removes all drop-ins when the keeper stops permanently. During a host shutdown they are kept, to preserve the stop order.
    /// </summary>
    public async Task RemoveAllAsync()
    {
        if (_appliedUnits.Count == 0) return;
        try
        {
            using var outputPipe = new CommandOutputPipe(Path.Combine(directory, "units.answer"));
            if (await RunSystemctlAsync(outputPipe, "show", "--property=SystemState", "--value") is null or "stopping") return;
        }
        catch (ResourceException)
        {
            return;   // /run is full. The drop-ins disappear at the next boot.
        }

        _previousUnits.Clear();
        await UpdateAsync([]);
    }

    private async Task UpdateInTurnAsync(Func<SortedSet<string>> chooseUnits)
    {
        await _updating.WaitAsync();
        try
        {
            await ApplyAsync(chooseUnits());
        }
        finally
        {
            _updating.Release();
        }
    }

    private async Task ApplyAsync(SortedSet<string> wanted)
    {
        var isOrderCurrent = wanted.Count == 0
            || (_orderCheckedAt is { } at && time.GetElapsedTime(at) < OrderCheckInterval);
        if (!_isFirstUpdate && !_mustReload && !_haveSettingsChanged && isOrderCurrent && wanted.SetEquals(_appliedUnits)) return;
        _haveSettingsChanged = false;
        try
        {
            using var outputPipe = new CommandOutputPipe(Path.Combine(directory, "units.answer"));
            if (await FindUnitDirectoryAsync(outputPipe) is not { } unitDirectory)
            {
                _isFirstUpdate = wanted.Count > 0;   // With no units, there is no need to query systemd again.
                return;
            }

            _mustReload |= await WriteAsync(unitDirectory, wanted, outputPipe);
            (_isFirstUpdate, _appliedUnits) = (false, wanted);
            if (_mustReload) _mustReload = !await ReloadSystemdAsync(outputPipe);
            if (!_mustReload) _loadedConditions = _writtenConditions;
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            if (_isFirstUpdate)
                log.WriteLine(
                    $"cannot write systemd drop-ins for the cluster's units, so systemd still restarts them according to their unit files: "
                    + $"{e.Message}");
            (_isFirstUpdate, _appliedUnits, _orderCheckedAt) = (false, wanted, time.GetTimestamp());
        }
    }

    /// <summary>Returns systemd's runtime unit directory, or null if the host does not run systemd or systemd does not respond.</summary>
    private async Task<string?> FindUnitDirectoryAsync(CommandOutputPipe outputPipe)
    {
        if (!File.Exists(SystemdService.SystemctlPath)) return null;
        var searchPaths = await RunSystemctlAsync(outputPipe, "show", "--property=UnitPath", "--value");
        return searchPaths?.Split(' ').Where(IsUnitDirectory)
            .FirstOrDefault(static candidate => candidate.StartsWith("/run/", StringComparison.Ordinal));
    }

    /// <summary>Creates, updates and deletes drop-in files to match the wanted units. Returns true if systemd needs a reload.</summary>
    private async Task<bool> WriteAsync(string unitDirectory, SortedSet<string> wanted, CommandOutputPipe outputPipe)
    {
        var isChanged = false;
        _writtenConditions = [];
        foreach (var path in Directory.Exists(unitDirectory)
            ? Directory.GetFiles(unitDirectory, _fileName, new EnumerationOptions { RecurseSubdirectories = true, MaxRecursionDepth = 1 })
            : [])
        {
            var candidate = Path.GetDirectoryName(path)!;   // A file always has a parent directory.
            if (wanted.Contains(Path.GetFileNameWithoutExtension(candidate))) continue;
            File.Delete(path);
            if (Directory.GetFileSystemEntries(candidate).Length == 0) Directory.Delete(candidate);
            isChanged = true;
        }

        if (wanted.Count == 0) return isChanged;
        var order = await SystemdUnitOrdering.ReadAsync(
            wanted, OwnUnits.Daemon, units => RunSystemctlAsync(outputPipe, ["show", "--property=Id,After", "--", .. units]));
        _orderCheckedAt = order is null ? null : time.GetTimestamp();
        if (order is not null) WarnAboutOrderCycles(wanted, order);
        const string Query = $"--property=Id,DropInPaths,{UnitTimeouts.Properties},{MountConditions.Properties}";
        var known = UnitProperties.Parse(await RunSystemctlAsync(outputPipe, ["show", Query, "--", .. wanted]) ?? "", wanted.Count);
        var defaults = UnitTimeouts.ParseDefaults(
            await SystemdService.QueryAsync(outputPipe, children, UnitTimeouts.DefaultsQuery, CommandTimeout) ?? "");
        var successor = await ChooseSuccessorAsync(outputPipe);
        foreach (var (unit, properties) in wanted.Zip(known))
        {
            var path = Path.Combine(unitDirectory, $"{unit}.d", _fileName);
            var present = File.Exists(path) ? await File.ReadAllTextAsync(path) : "";
            _writtenConditions[unit] = MountConditions.Parse(present);
            if ((order is null || !properties.ContainsKey("Id")) && File.Exists(path)) continue;   // until systemd responds again

            var mountPoints = _writtenConditions[unit] =
                MountConditions.AreSupported(properties) ? ChooseConditions(unit, _writtenConditions[unit]) : [];
            var timeouts = _timeouts.GetValueOrDefault(unit).FormatOverrides(UnitTimeouts.Parse(properties), defaults, present);
            var text = BuildDropIn(
                unit, timeouts, mountPoints, order is not null && order.FindAfterChainToTarget(unit) is null ? successor : null);
            if (present != text)
            {
                Directory.CreateDirectory(Path.GetDirectoryName(path)!);   // The path was built with a parent directory.
                await File.WriteAllTextAsync(path, text);
                isChanged = true;
            }
            else isChanged |= properties.ContainsKey("Id")
                && !properties.GetValueOrDefault("DropInPaths", "").Contains(_fileName, StringComparison.Ordinal);
        }

        return isChanged;
    }

    /// <summary>
    /// The present conditions stay until the daemon has sent the configuration to a restarted keeper, and while a hold defers a new mount.
    /// </summary>
    private IReadOnlyList<string> ChooseConditions(string unit, IReadOnlyList<string> present) =>
        _mountPoints.GetValueOrDefault(unit) is not { } configured
        || (_holds.GetValueOrDefault(unit)?.IsSet == true
            && configured.Except(present).Any(static at => MountTable.Read().FindAt(at) is null))
            ? present
            : configured;

    /// <summary>
    /// Returns the unit before which the cluster's units are ordered. The target orders a shutdown only while it is active, and units
    /// that were installed by hand may lack it. An order before the daemon itself also delays the daemon's restart after a crash.
    /// </summary>
    private async Task<string> ChooseSuccessorAsync(CommandOutputPipe outputPipe) =>
        await RunSystemctlAsync(outputPipe, "show", "--property=ActiveState", "--value", "--", OwnUnits.ResourcesTarget) == "active"
            ? OwnUnits.ResourcesTarget
            : OwnUnits.Daemon;

    private void WarnAboutOrderCycles(SortedSet<string> units, SystemdUnitOrdering order)
    {
        HashSet<string> warnings =
        [
            .. units.Select(order.FindAfterChainToTarget).OfType<IReadOnlyList<string>>().Select(static path =>
                $"unit {path[0]} cannot be ordered before {OwnUnits.Daemon}, because it is configured to start after it "
                + $"({string.Join(" after ", path)}). "
                + "At shutdown, systemd will stop it before the cluster does, ignoring the cluster's stop order. "
                + "Remove that After= dependency from the unit"),
        ];
        foreach (var warning in warnings.Except(_loggedWarnings)) log.WriteLine(warning);
        _loggedWarnings = warnings;
    }

    /// <param name="successor">
    /// The value of <c>Before=</c>. Null for a unit that starts after the daemon, because systemd would drop a job to break the
    /// resulting cycle.
    /// </param>
    private static string BuildDropIn(string unit, string timeouts, IReadOnlyList<string> mountPoints, string? successor)
    {
        return $"# Written by membership-keeper: the cluster starts and stops this unit. "
            + $"Gone when it does not any more, and with the next boot.\n"
            + "[Unit]\nCollectMode=inactive\n"   // Keeps systemd from discarding the record of a failed stop.
            + (successor is null ? "" : $"Before={successor}\n")
            + (unit.EndsWith(".service", StringComparison.Ordinal)
                ? $"[Service]\nRestart=no\n{MountConditions.Format(mountPoints)}{timeouts}"
                : "");
    }

    private async Task<bool> ReloadSystemdAsync(CommandOutputPipe outputPipe)
    {
        log.WriteLine(
            $"reloading systemd to apply drop-ins for the cluster's units: "
            + $"{(_appliedUnits.Count == 0 ? "none" : string.Join(", ", _appliedUnits))}");
        return await RunSystemctlAsync(outputPipe, "daemon-reload") is not null;
    }

    /// <summary>Runs systemctl with the given arguments and returns its output, or null if it fails.</summary>
    private Task<string?> RunSystemctlAsync(CommandOutputPipe outputPipe, params string[] arguments) =>
        SystemdService.QueryAsync(outputPipe, children, [SystemdService.SystemctlPath, .. arguments], CommandTimeout);

    private static string KeepNameTail(string text) => text.Length > FileNameLengthMax ? text[^FileNameLengthMax..] : text;
}
