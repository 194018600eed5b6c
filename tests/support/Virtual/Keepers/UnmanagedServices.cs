namespace Membership.Virtual;

/// <summary>The services that run on a simulated host although its keeper did not start them.</summary>
internal sealed class UnmanagedServices(SimulatedCluster world, SimulatedHost host)
{
    private readonly SortedDictionary<string, UnmanagedCopy> _copies = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _enabledAtBoot = new(StringComparer.Ordinal);

    public IReadOnlyCollection<UnmanagedCopy> All => _copies.Values;

    public UnmanagedCopy? Find(string name) => _copies.GetValueOrDefault(name);

    public void Start(string name)
    {
        if (_copies.ContainsKey(name)) return;
        _copies[name] = world.UnmanagedCopyChecker.CreateCopy(host, name);
        world.WriteTraceLine(host, $"runs an unmanaged copy of {name}");
    }

    /// <summary>Removes a copy that was stopped or adopted. Returns false if there was none.</summary>
    public bool Remove(string name) => _copies.Remove(name);

    public void SetEnabledAtBoot(string name, bool isEnabled)
    {
        if (isEnabled) _enabledAtBoot.Add(name);
        else _enabledAtBoot.Remove(name);
    }

    public void StartEnabledServices()
    {
        foreach (var name in _enabledAtBoot) Start(name);
    }

    public void KillAll() => _copies.Clear();
}
