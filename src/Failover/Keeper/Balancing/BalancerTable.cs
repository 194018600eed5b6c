namespace Membership.Keeper.Balancing;

/// <summary>
/// Decides what the nftables table of one balancer contains: the rules of the running balancer, else those for the time
/// in which it does not run here, else nothing.
/// </summary>
/// <remarks>Thread-safe. Changes reach the kernel one at a time. Their tasks complete with null, or with the reason of a failure.</remarks>
internal sealed class BalancerTable(RuleLoader loader, ConnectionMemory memory, Action<string> log)
{
    private readonly Lock _gate = new();
    private BalancerRules? _idle;
    private BalancerRules? _forwarding;
    private bool _isAdopted;
    private Task<string?> _latest = Task.FromResult<string?>(null);

    public ConnectionMemory Memory => memory;

    /// <summary>The rules that the table should contain, or null.</summary>
    public BalancerRules? Rules
    {
        get
        {
            lock (_gate) return _forwarding ?? _idle;
        }
    }

    /// <summary>Completes when all changes so far have been attempted.</summary>
    public Task Settled => Volatile.Read(ref _latest);

    /// <summary>Leaves the previous keeper's rules in place until <see cref="ForwardAsync"/> is called.</summary>
    public void Adopt()
    {
        lock (_gate) _isAdopted = true;
    }

    /// <summary>Sets the rules for the time in which the balancer does not run. A failure is logged.</summary>
    public void SetIdleRules(BalancerRules? rules)
    {
        lock (_gate)
        {
            if (rules?.Text == _idle?.Text) return;
            _idle = rules;
            _latest = UpdateAsync(_latest);
        }
    }

    /// <summary>Sets the rules of the running balancer. Null stops the forwarding.</summary>
    public Task<string?> ForwardAsync(BalancerRules? rules)
    {
        lock (_gate)
        {
            (_forwarding, _isAdopted) = (rules, false);
            return _latest = UpdateAsync(_latest);
        }
    }

    /// <summary>Undoes the work of a firewall reload, which can remove the table or bring back a saved one. A failure is logged.</summary>
    public Task RepairAsync()
    {
        lock (_gate) return _latest = UpdateAsync(_latest);
    }

    private async Task<string?> UpdateAsync(Task<string?> previous)
    {
        var previousFailure = await previous.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        BalancerRules? rules;
        lock (_gate)
        {
            if (_isAdopted) return null;
            rules = _forwarding ?? _idle;
        }

        var failure = await TryLoadAsync(rules);
        if (failure is not null && failure != previousFailure) log(failure);
        if (failure is null || rules is not { Purpose: RulePurpose.Reservation }) return failure;

        // Forwarding must stop even if the ports cannot be reserved.
        lock (_gate) _idle = null;
        return await TryLoadAsync(null);
    }

    private async Task<string?> TryLoadAsync(BalancerRules? rules)
    {
        try
        {
            if (rules is null) loader.Remove();
            else await loader.LoadAsync(rules);
            return null;
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }
}
