using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>What runs or gets in the way on this machine, beside what is held.</content>
internal sealed partial class Holdings
{
    private readonly List<KeeperCommand.Seek> _sought = [];
    private KeeperEvent.Seen? _seen;   // the last answer to this daemon, without what is held
    private Task _looking = Task.CompletedTask;
    private Task _telling = Task.CompletedTask;

    /// <summary>This keeper ends for good, and nothing is left to it.</summary>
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
        _looking.LogOnFailure("the search for unmanaged resources");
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
                // What was started or stopped meanwhile may have been seen before, or during that.
                var names = sought.Where(each => seen.Contains(each.Resource.Name) && !IsHere(each.Resource.Name) && _latest.GetValueOrDefault(each.Resource.Name) == each.Latest).Select(static each => each.Resource.Name);
                _seen = new KeeperEvent.Seen(number, [.. names], remarks);
                TellSeen();
            }

            if (!_telling.IsCompleted) return;   // systemd takes its time; the next look tells it what this one does not
            _telling = Task.Run(() => lookout.TellSystemdAsync([.. all, .. held]));
            _telling.LogOnFailure("updating the systemd drop-ins");
        }
        catch (ResourceException e)
        {
            log.Say($"cannot look what runs here beside the cluster: {e.Message}");
        }
    }

    /// <summary>Clients are led astray from now on, so that the daemon hears of it before it has the next look taken.</summary>
    private void TellRivals()
    {
        lock (_gate) TellSeen();
    }

    private void TellSeen()
    {
        if (_seen is { } seen) Tell(seen with { Names = [.. seen.Names.Where(name => !IsHere(name))], Remarks = [.. seen.Remarks!, .. _held.Select(static holding => holding.Remark).OfType<SeenRemark>()] });   // it has some
    }

    private ulong LatestOf(string name)
    {
        lock (_gate) return _latest.GetValueOrDefault(name);
    }

    private bool IsHere(string name) => _held.Any(holding => holding.Record.Name == name);
}
