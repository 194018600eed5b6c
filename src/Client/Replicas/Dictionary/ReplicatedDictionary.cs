using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Membership.Client.Replicas;

namespace Membership.Client;

/// <summary>A dictionary that is identical in several processes, and lives in their memory. Thread-safe.</summary>
/// <remarks>
/// Reads are local and may be stale, and each deserializes a new value. An enumeration shows one moment, in no particular order. Writes
/// behave like <see cref="Replica{TState, TResult}.WriteAsync"/>. A key and its serialized value have at most 63 KiB together.
/// Each write replaces the entry's time to live, so a write without one makes the entry permanent.
/// </remarks>
/// <example>
/// <code>
/// await using var prices = await client.ReplicateDictionaryAsync&lt;decimal&gt;("prices");
/// await prices.SetAsync("tea", 3.5m);
/// Console.WriteLine(prices["tea"]);
/// </code>
/// </example>
public sealed class ReplicatedDictionary<TValue> : IReplica, IReadOnlyDictionary<string, TValue>
{
    private readonly StateDriver<DictionaryState, bool> _driver;
    private readonly IValueCodec<TValue> _codec;
    private readonly SemaphoreSlim[] _retryTurns = [.. Enumerable.Range(0, 64).Select(static _ => new SemaphoreSlim(1))];
    private ImmutableArray<DictionaryWatcher> _watchers = [];

    internal ReplicatedDictionary(
        MembershipClient client, string name, IValueCodec<TValue> codec, ReplicaOptions? options, bool awaitsDaemon)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(codec);
        _codec = codec;
        var time = client.Options.TimeProvider;
        var hooks = new StateHooks<DictionaryState>(
            () => new(time), (source, _) => Task.FromResult(DictionaryState.Load(source, time)), static state => state.Schedule)
        {
            OnTickAsFirstReplica = RemoveExpired,

            // An empty batch starts the stamps, without which a value that is written again has its former version.
            CreateFirstCommand = static () => BatchCommand.Encode([]),
        };
        _driver = new StateDriver<DictionaryState, bool>(client, name, options, awaitsDaemon, hooks) { OnPublished = OnPublished };
        _driver.Start();
    }

    /// <inheritdoc/>
    public string Name => _driver.Name;

    /// <inheritdoc/>
    public ReplicaStatus Status => _driver.Status;

    /// <inheritdoc/>
    public int Count => _driver.Published.Count;

    /// <inheritdoc/>
    public IEnumerable<string> Keys => Capture().Select(static entry => entry.Key);

    /// <inheritdoc/>
    public IEnumerable<TValue> Values => Capture().Select(entry => _codec.Decode(entry.Value.Value));

    /// <inheritdoc/>
    public TValue this[string key] => TryGetValue(key, out var value) ? value : throw new KeyNotFoundException($"{Name} has no key {key}");

    /// <inheritdoc/>
    public bool ContainsKey(string key) => Find(key) is not null;

    /// <inheritdoc/>
    public bool TryGetValue(string key, [MaybeNullWhen(false)] out TValue value)
    {
        var entry = Find(key);
        value = entry is { } found ? _codec.Decode(found.Value) : default;
        return entry is not null;
    }

    /// <summary>Reads a value with its version, which is <see cref="EntryVersion.None"/> if the key is missing.</summary>
    public bool TryGetValue(string key, [MaybeNullWhen(false)] out TValue value, out EntryVersion version)
    {
        var entry = Find(key);
        (value, version) = entry is { } found ? (_codec.Decode(found.Value), found.ComputeVersion()) : (default, EntryVersion.None);
        return entry is not null;
    }

    /// <summary>Adds a key or replaces its value.</summary>
    public Task SetAsync(string key, TValue value, CancellationToken cancellationToken = default) =>
        WriteAsync(DictionaryAction.Set, key, _codec.Encode(value), [], cancellationToken);

    /// <summary>Adds a key or replaces its value, and removes the entry once a time has passed.</summary>
    /// <remarks>
    /// The removal is a write, so all replicas and watches see it in the same order. It is never early, usually at most 250 ms late, and
    /// waits while writes do. Until then the entry exists for reads and conditions alike.
    /// </remarks>
    public Task SetAsync(string key, TValue value, TimeSpan timeToLive, CancellationToken cancellationToken = default) =>
        WriteBatchAsync([new(StepKind.Set, key, null, _codec.Encode(value), timeToLive)], cancellationToken);

    /// <summary>Writes a value if the key has a version. Returns false if it has another; the local copy then shows that.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The new value.</param>
    /// <param name="expectedVersion">The version of an earlier read, or <see cref="EntryVersion.None"/> to add the key.</param>
    /// <param name="timeToLive">The time after which the entry is removed, or null to keep it.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    public Task<bool> TrySetAsync(
        string key, TValue value, EntryVersion expectedVersion, TimeSpan? timeToLive = null,
        CancellationToken cancellationToken = default) =>
        WriteBatchAsync([new(StepKind.Set, key, expectedVersion, _codec.Encode(value), timeToLive)], cancellationToken);

    /// <summary>Adds a key. Returns false if it exists.</summary>
    public Task<bool> TryAddAsync(string key, TValue value, CancellationToken cancellationToken = default) =>
        WriteAsync(DictionaryAction.Add, key, _codec.Encode(value), [], cancellationToken);

    /// <summary>Replaces a value if it serializes like the comparison value. Returns false if it differs or the key is missing.</summary>
    /// <remarks>A JSON property that differs in each read of the stored value, such as a computed age, is not compared.</remarks>
    public Task<bool> TryUpdateAsync(string key, TValue newValue, TValue comparisonValue, CancellationToken cancellationToken = default)
    {
        byte[] expected = _codec.Encode(comparisonValue);
        if (_driver.IsReadable && Find(key) is { Value: var stored } && !stored.AsSpan().SequenceEqual(expected)
            && new StoredValueComparison<TValue>(_codec, stored).Matches(comparisonValue))
            expected = stored;
        return WriteAsync(
            DictionaryAction.Update, key, _codec.Encode(newValue), DictionaryCommand.GetFingerprint(expected), cancellationToken);
    }

    /// <summary>Adds a key or changes its value, without losing a concurrent write. Returns the value that was written.</summary>
    /// <param name="key">The key.</param>
    /// <param name="addValue">The value for a missing key.</param>
    /// <param name="update">Computes the new value from the key and its value. It runs again if another write came first.</param>
    /// <param name="timeToLive">The time after which the entry is removed, or null to keep it.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    public async Task<TValue> AddOrUpdateAsync(
        string key, TValue addValue, Func<string, TValue, TValue> update, TimeSpan? timeToLive = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(update);
        if (!_driver.IsReadable) await SynchronizeAsync(cancellationToken).ConfigureAwait(false);
        if (await TryAsync().ConfigureAwait(false) is (true, var first)) return first;

        // Only one of the concurrent attempts on a key succeeds, so the losers of this process take turns.
        var turn = _retryTurns[(uint)key.GetHashCode(StringComparison.Ordinal) % _retryTurns.Length];
        await turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            while (true)
            {
                if (await TryAsync().ConfigureAwait(false) is (true, var written)) return written;
            }
        }
        finally
        {
            turn.Release();
        }

        async Task<(bool IsWritten, TValue Value)> TryAsync()
        {
            var current = Find(key);
            var value = current is { } found ? update(key, _codec.Decode(found.Value)) : addValue;
            var version = current?.ComputeVersion() ?? EntryVersion.None;
            return (await TrySetAsync(key, value, version, timeToLive, cancellationToken).ConfigureAwait(false), value);
        }
    }

    /// <summary>Removes a key. Returns false if it is missing.</summary>
    public Task<bool> RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        WriteAsync(DictionaryAction.Remove, key, [], [], cancellationToken);

    /// <summary>Removes a key if it has a version. Returns false if it has another.</summary>
    public Task<bool> TryRemoveAsync(string key, EntryVersion expectedVersion, CancellationToken cancellationToken = default) =>
        WriteBatchAsync([new(StepKind.Remove, key, expectedVersion, [], null)], cancellationToken);

    /// <summary>Applies all changes of a batch at once. Returns false, and changes nothing, if a key has an unexpected version.</summary>
    public Task<bool> TryApplyAsync(DictionaryBatch<TValue> batch, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return WriteBatchAsync(batch.Serialize(_codec), cancellationToken);
    }

    /// <summary>Streams the changes of all writers in their order. Throws <see cref="MembershipException"/> if the replica stops.</summary>
    /// <remarks>A <see cref="DictionaryChangeKind.Reset"/> comes first, after a reload, and in place of 16 MiB of unread changes.</remarks>
    public async IAsyncEnumerable<DictionaryChange<TValue>> WatchAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var watcher = new DictionaryWatcher();
        ImmutableInterlocked.Update(ref _watchers, watchers => watchers.Add(watcher));
        try
        {
            while (true)
            {
                await _driver.WaitUntilAsync(_ => watcher.HasUnread, cancellationToken).ConfigureAwait(false);
                foreach (var (kind, key, value) in _driver.Read(_ => watcher.TakeUnread()))
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    yield return new DictionaryChange<TValue>(kind, key, value is null ? default : _codec.Decode(value));
                }
            }
        }
        finally
        {
            ImmutableInterlocked.Update(ref _watchers, watchers => watchers.Remove(watcher));
        }
    }

    /// <inheritdoc/>
    public IEnumerator<KeyValuePair<string, TValue>> GetEnumerator() =>
        Capture().Select(entry => KeyValuePair.Create(entry.Key, _codec.Decode(entry.Value.Value))).GetEnumerator();

    /// <inheritdoc/>
    public Task WaitUntilReadyAsync(CancellationToken cancellationToken = default) => _driver.WaitUntilReadyAsync(cancellationToken);

    /// <inheritdoc/>
    public Task SynchronizeAsync(CancellationToken cancellationToken = default) => _driver.SynchronizeAsync(cancellationToken);

    /// <inheritdoc cref="Replica{TState, TResult}.DisposeAsync"/>
    public ValueTask DisposeAsync() => _driver.DisposeAsync();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private StoredEntry? Find(string key) => _driver.Published.Find(key ?? throw new ArgumentNullException(nameof(key)));

    private IEnumerable<KeyValuePair<string, StoredEntry>> Capture() => _driver.Read(static state => state.Capture());

    private Task<bool> WriteAsync(DictionaryAction action, string key, byte[] value, byte[] expected, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        try
        {
            return _driver.WriteAsync(DictionaryCommand.Encode(action, key, value, expected), cancellationToken);
        }
        catch (ReplicatedWriteException tooLarge)
        {
            return Task.FromException<bool>(tooLarge);
        }
    }

    private Task<bool> WriteBatchAsync(ReadOnlySpan<BatchStep> steps, CancellationToken cancellationToken)
    {
        foreach (var step in steps) step.Validate();
        try
        {
            return _driver.WriteAsync(BatchCommand.Encode(steps), cancellationToken);
        }
        catch (ReplicatedWriteException tooLarge)
        {
            return Task.FromException<bool>(tooLarge);
        }
    }

    private void RemoveExpired(DictionaryState state) =>
        state.RemoveExpired(command => _driver.WriteAsync(command, CancellationToken.None));

    private void OnPublished(DictionaryState state)
    {
        foreach (var watcher in _watchers) watcher.Reset();
        state.OnChanged = (key, value) =>
        {
            string? text = null;
            foreach (var watcher in _watchers) watcher.Add(text ??= key.ToString(), value);
        };
    }
}
