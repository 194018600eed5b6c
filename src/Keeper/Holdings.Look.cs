using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>Scans this node for resources that run outside the cluster's control, and for conflicts with held resources.</content>
internal sealed partial class Holdings
{
    private readonly List<KeeperCommand.Seek> _sought = [];
    private KeeperEvent.Seen? _seen;   // The latest scan result for this daemon, without the warnings of held resources.
    private Task _looking = Task.CompletedTask;
    private Task _telling = Task.CompletedTask;

    /// <summary>Removes the keeper's systemd drop-ins. Called on a permanent shutdown, after the resources have been handed over.</summary>
    public async Task LeaveSystemdAsync()
    {
        await _looking;
        await _telling;
        await lookout.LeaveSystemdAsync();
    }

    private void Look(ulong number)
    {
        KeeperCommand.Seek[] all = [.. _sought];
        _sought.Clear();
        if (!_looking.IsCompleted) return;
        _looking = Task.Run(() => LookAsync(number, all));
        _looking.LogOnFailure("the scan for unmanaged resources");
    }

    private async Task LookAsync(ulong number, KeeperCommand.Seek[] all)
    {
        try
        {
            var sought = all.Where(each => !IsHere(each.Name)).Select(each => (Resource: each, Latest: LatestOf(each.Name))).ToList();
            KeeperCommand.Seek[] held = [.. _held.Select(static holding => new KeeperCommand.Seek(holding.Record.Name, holding.Record.Type, holding.Record.Settings))];
            var (seen, remarks) = await lookout.LookAsync([.. sought.Select(static each => each.Resource)], held);
            lock (_gate)
            {
                // Skip resources that were started or stopped during the scan: it may have seen the keeper's own instance.
                var names = sought.Where(each => seen.Contains(each.Resource.Name) && !IsHere(each.Resource.Name) && _latest.GetValueOrDefault(each.Resource.Name) == each.Latest).Select(static each => each.Resource.Name);
                _seen = new KeeperEvent.Seen(number, [.. names], remarks);
                TellSeen();
            }

            if (!_telling.IsCompleted) return;   // The previous systemd update is still running. The next scan catches up.
            _telling = Task.Run(() => lookout.TellSystemdAsync([.. all, .. held]));
            _telling.LogOnFailure("updating the systemd drop-ins");
        }
        catch (ResourceException e)
        {
            log.Say($"cannot scan for unmanaged resources: {e.Message}");
        }
    }

    /// <summary>Reports an address conflict immediately, without waiting for the next scan, because client traffic is already being misdirected.</summary>
    private void TellRivals()
    {
        lock (_gate) TellSeen();
    }

    private void TellSeen()
    {
        if (_seen is { } seen) Tell(seen with { Names = [.. seen.Names.Where(name => !IsHere(name))], Remarks = [.. seen.Remarks!, .. _held.Select(static holding => holding.Remark).OfType<SeenRemark>()] });   // This keeper always sets Remarks.
    }

    private ulong LatestOf(string name)
    {
        lock (_gate) return _latest.GetValueOrDefault(name);
    }

    private bool IsHere(string name) => _held.Any(holding => holding.Record.Name == name);
}
