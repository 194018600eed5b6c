namespace Membership.Corosync.Cfg;

/// <summary><c>corosync_cfg_shutdown_flags_t</c>.</summary>
internal enum ShutdownMode
{
    /// <summary>Every tracking client must consent.</summary>
    Request,

    /// <summary>The clients are asked, so that they can prepare, but cannot refuse.</summary>
    Regardless,

    /// <summary>No client is asked.</summary>
    Immediate,
}

/// <summary>A client that can be asked about a shutdown.</summary>
internal sealed record ShutdownVoter(string Name, Action<ShutdownMode> Ask);

/// <summary>Asks the clients that called <c>corosync_cfg_trackstart</c> whether the node may stop. One vote runs at a time.</summary>
internal sealed class ShutdownVote(TimeProvider time)
{
    private readonly HashSet<ShutdownVoter> _voters = [];
    private Dictionary<ShutdownVoter, TaskCompletionSource<bool>>? _ballots;

    public bool IsOpen => _ballots is not null;

    public void Add(ShutdownVoter voter) => _voters.Add(voter);

    /// <summary>Removes a voter, which also withdraws its objection.</summary>
    public void Remove(ShutdownVoter voter)
    {
        _voters.Remove(voter);
        Answer(voter, consents: true);
    }

    public void Answer(ShutdownVoter voter, bool consents) => _ballots?.GetValueOrDefault(voter)?.TrySetResult(consents);

    /// <summary>Asks all voters except the requester. Returns their objections as text, or null. A silent voter objects.</summary>
    public async Task<string?> HoldAsync(ShutdownVoter? requester, ShutdownMode mode, TimeSpan timeout)
    {
        if (IsOpen) return "another shutdown request is pending";
        var ballots = _ballots = _voters.Where(voter => voter != requester).ToDictionary(
            static voter => voter, static _ => new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously));
        foreach (var voter in ballots.Keys) voter.Ask(mode);
        await Task.WhenAny(Task.WhenAll(ballots.Values.Select(static ballot => ballot.Task)), Task.Delay(timeout, time));
        _ballots = null;
        List<string> objections = [];
        foreach (var (voter, ballot) in ballots.Where(ballot => _voters.Contains(ballot.Key)))
        {
            if (!ballot.Task.IsCompleted) objections.Add($"{voter.Name} did not answer");
            else if (!await ballot.Task) objections.Add($"{voter.Name} refused");
        }

        return objections.Count == 0 ? null : string.Join("; ", objections);
    }
}
