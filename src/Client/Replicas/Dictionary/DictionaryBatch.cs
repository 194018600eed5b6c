using Membership.Client.Replicas;

namespace Membership.Client;

/// <summary>Changes of several keys, which <see cref="ReplicatedDictionary{TValue}.TryApplyAsync"/> applies all or not at all.</summary>
/// <remarks>Each key may appear once. The keys and values have at most 64 KiB together, counting 21 bytes for each key.</remarks>
/// <example>
/// <code>
/// var batch = new DictionaryBatch&lt;decimal&gt;().Remove("tea", version).Set("green tea", price, EntryVersion.None);
/// bool renamed = await prices.TryApplyAsync(batch);
/// </code>
/// </example>
public sealed class DictionaryBatch<TValue>
{
    private readonly List<(BatchStep Step, TValue? Value)> _steps = [];
    private readonly HashSet<string> _keys = [];

    /// <summary>Adds a key or replaces its value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The new value.</param>
    /// <param name="expectedVersion">The version that the key must have, or null for any.</param>
    /// <param name="timeToLive">The time after which the entry is removed, or null to keep it.</param>
    public DictionaryBatch<TValue> Set(string key, TValue value, EntryVersion? expectedVersion = null, TimeSpan? timeToLive = null) =>
        Add(new BatchStep(StepKind.Set, key, expectedVersion, [], timeToLive), value);

    /// <summary>Removes a key if it exists.</summary>
    /// <param name="key">The key.</param>
    /// <param name="expectedVersion">The version that the key must have, or null for any.</param>
    public DictionaryBatch<TValue> Remove(string key, EntryVersion? expectedVersion = null) =>
        Add(new BatchStep(StepKind.Remove, key, expectedVersion, [], null), default);

    /// <summary>Demands a version of a key that the batch does not change.</summary>
    public DictionaryBatch<TValue> Require(string key, EntryVersion expectedVersion) =>
        Add(new BatchStep(StepKind.Require, key, expectedVersion, [], null), default);

    internal BatchStep[] Serialize(IValueCodec<TValue> codec) =>   // A step that sets a key has a value.
        [.. _steps.Select(each => each.Step.Kind == StepKind.Set ? each.Step with { Value = codec.Encode(each.Value!) } : each.Step)];

    private DictionaryBatch<TValue> Add(BatchStep step, TValue? value)
    {
        step.Validate();
        if (!_keys.Add(step.Key)) throw new ArgumentException($"the batch already has the key {step.Key}");
        _steps.Add((step, value));
        return this;
    }
}
