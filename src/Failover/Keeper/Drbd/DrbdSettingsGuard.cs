using Membership.Settings.Drbd;

namespace Membership.Keeper.Drbd;

/// <summary>Compares DRBD's files and its live settings with the safe values. It repairs the live settings, and reports the rest.</summary>
internal sealed class DrbdSettingsGuard(DrbdCommands drbd, string keeperDirectory, Action<string> log, TimeProvider time)
{
    private static readonly TimeSpan FileInterval = TimeSpan.FromSeconds(30);

    private long? _fileReadAt;
    private string _fileProblem = "";
    private string _liveProblem = "";
    private bool _isAsynchronous;
    private bool _needsNewConnection;

    /// <summary>A description of the fault that an operator has to repair; empty if there is none.</summary>
    public string Problem => _liveProblem.Length > 0 ? _liveProblem : _fileProblem;

    /// <summary>No check has seen that a write over the current connection could complete before the peer had it.</summary>
    public bool IsSynchronous => !_isAsynchronous && !_needsNewConnection;

    /// <summary>The arguments that give a new connection safe values, although the files have others.</summary>
    public IReadOnlyList<string> NetworkOverrides { get; private set; } = [];

    /// <exception cref="ResourceException">The files are not safe. The message lists the lines to change.</exception>
    public async Task RequireSafeFilesAsync(CancellationToken cancellationToken)
    {
        await CheckFilesAsync(cancellationToken);
        if (_fileProblem.Length > 0) throw new ResourceException(_fileProblem);
    }

    /// <param name="mayRepair">False while the resource is on hold.</param>
    public async Task CheckAsync(DrbdState state, bool mayRepair, CancellationToken cancellationToken)
    {
        var live = await drbd.ReadLiveOptionsAsync(cancellationToken);
        var changed = DrbdOption.Required.Where(option => !live[option.Name].All(option.IsSafe)).ToList();
        if (changed.Count > 0 || _fileReadAt is not { } at || time.GetElapsedTime(at) >= FileInterval)
            await CheckFilesAsync(cancellationToken);
        var skipped = DrbdOption.ListSkippedFlushes(name => live[name], drbd.Volumes);
        _isAsynchronous = changed.Exists(static option => option.Name is "protocol" or "on-congestion");
        _liveProblem = changed.Count > 0 ? $"DRBD could lose acknowledged writes with its live settings; it needs {Format(changed)}"
            : skipped.Count > 0 ? $"DRBD does not flush the disk's volatile write cache; it needs {Format(skipped)}"
            : "";

        // A primary passes its network options on to its peer, and it must be the one that notices.
        if (state is { IsConnected: true, PeerRole: "Primary" }) changed.RemoveAll(static option => option.Section == "net");
        else _needsNewConnection |= _isAsynchronous;
        if (changed.Count > 0 && mayRepair) await RepairAsync(changed);
    }

    /// <summary>Ends a connection on which acknowledged writes may still be under way. The next one resynchronizes them.</summary>
    /// <returns>True if the state has changed.</returns>
    public async Task<bool> EndUnsafeConnectionAsync(DrbdState state)
    {
        if (!_needsNewConnection || _isAsynchronous) return false;
        _needsNewConnection = state.IsConnected && await drbd.TryAsync("disconnect", "--force") is not null;
        return state.IsConnected;
    }

    private async Task RepairAsync(List<DrbdOption> changed)
    {
        log($"DRBD's live settings were changed outside the cluster; restoring {Format(changed)}");

        // In this order, because DRBD refuses the fencing policy with protocol A.
        foreach (var section in (string[])["net", "disk"])
        {
            if (changed.Exists(option => option.Section == section)
                && await drbd.TryAsync([$"{section}-options", .. ListArguments(DrbdOption.Required, section)]) is { } error)
                log(error);
        }
    }

    private async Task CheckFilesAsync(CancellationToken cancellationToken)
    {
        try
        {
            var file = await drbd.ReadConfigurationAsync(cancellationToken);
            NetworkOverrides = ListArguments(file.ListUnsafeOptions(), "net");
            _fileProblem = file.ListRequiredChanges(keeperDirectory) is { Count: > 0 } changes
                ? $"DRBD could lose acknowledged writes with its current settings. Change them on both nodes: {string.Join(" ", changes)}"
                : "";
        }
        catch (ResourceException e)
        {
            _fileProblem = e.Message;
        }

        _fileReadAt = time.GetTimestamp();
    }

    private static string[] ListArguments(IEnumerable<DrbdOption> options, string section) =>
        [.. options.Where(option => option.Section == section).Select(static option => option.Argument)];

    private static string Format(List<DrbdOption> options) => string.Join(" ", options.Select(static option => option.Line));
}
