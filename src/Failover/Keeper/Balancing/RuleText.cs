namespace Membership.Keeper.Balancing;

/// <summary>Collects the maps and chains of one nftables table, in the language of <c>nft</c>.</summary>
internal sealed class RuleText
{
    /// <summary>The most entries in one map. What does not fit is forwarded by the hash, which needs no entry.</summary>
    public const int MapSize = 1 << 20;

    private readonly List<string> _lines = [];

    public List<string> Maps { get; } = [];

    public List<string> Chains { get; } = [];

    public int RuleCount { get; private set; }

    /// <summary>Adds a map that packets fill.</summary>
    /// <param name="key">The expression of its keys.</param>
    /// <param name="value">The expression of its values, which identify servers.</param>
    public void AddMap(string name, string key, string value = "meta mark") => AddDynamic("map", name, $"typeof {key} : {value}");

    public void AddSet(string name, string key) => AddDynamic("set", name, $"typeof {key}");

    public void AddExpiringSet(string name, string key, string element)
    {
        Maps.Add(name);
        _lines.Add($"set {name} {{ typeof {key}; flags timeout; elements = {{ {element} }}; }}");
    }

    /// <summary>Adds a counter, which keeps its value in later loads. Returns the statement that counts a packet.</summary>
    public string AddCounter(string name)
    {
        _lines.Add($"counter {name} {{ }}");
        return $"counter name {name}";
    }

    /// <summary>Adds a chain that other chains jump to. Null stands for no rule.</summary>
    public void AddChain(string name, params IEnumerable<string?> rules) => Add(name, "", rules);

    /// <summary>Adds a chain that the kernel calls. A name must keep its hook in every release, because a load cannot change it.</summary>
    public void AddHook(string name, string type, string hook, int priority, params IEnumerable<string?> rules) =>
        Add(name, $" type {type} hook {hook} priority {priority};", rules);

    public override string ToString() => string.Join('\n', _lines);

    private void AddDynamic(string kind, string name, string type)
    {
        Maps.Add(name);
        _lines.Add($"{kind} {name} {{ {type}; flags dynamic, timeout; size {MapSize}; }}");
    }

    private void Add(string name, string header, IEnumerable<string?> rules)
    {
        var lines = rules.OfType<string>().Select(static rule => $"  {rule};").ToList();
        Chains.Add(name);
        RuleCount += lines.Count;
        _lines.AddRange([$"chain {name} {{{header}", .. lines, "}"]);
    }
}
