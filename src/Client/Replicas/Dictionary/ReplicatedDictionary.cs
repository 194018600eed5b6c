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
    private ImmutableArray<DictionaryWatcher> _watchers = [];

    internal ReplicatedDictionary(
        MembershipClient client, string name, IValueCodec<TValue> codec, ReplicaOptions? options, bool awaitsDaemon)
    {
        ArgumentNullException.ThrowIfNull(codec);
        _codec = codec;
        _driver = new StateDriver<DictionaryState, bool>(client, name, options, awaitsDaemon) { OnPublished = OnPublished };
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
    public IEnumerable<TValue> Values => Capture().Select(entry => _codec.Decode(entry.Value));

    /// <inheritdoc/>
    public TValue this[string key] => TryGetValue(key, out var value) ? value : throw new KeyNotFoundException($"{Name} has no key {key}");

    /// <inheritdoc/>
    public bool ContainsKey(string key) => Find(key) is not null;

    /// <inheritdoc/>
    public bool TryGetValue(string key, [MaybeNullWhen(false)] out TValue value)
    {
        byte[]? stored = Find(key);
        value = stored is null ? default : _codec.Decode(stored);
        return stored is not null;
    }

    /// <summary>Adds a key or replaces its value.</summary>
    public Task SetAsync(string key, TValue value, CancellationToken cancellationToken = default) =>
        WriteAsync(DictionaryAction.Set, key, _codec.Encode(value), [], cancellationToken);

    /// <summary>Adds a key. Returns false if it exists.</summary>
    public Task<bool> TryAddAsync(string key, TValue value, CancellationToken cancellationToken = default) =>
        WriteAsync(DictionaryAction.Add, key, _codec.Encode(value), [], cancellationToken);

    /// <summary>Replaces a value if it serializes like the comparison value. Returns false if it differs or the key is missing.</summary>
    public Task<bool> TryUpdateAsync(string key, TValue newValue, TValue comparisonValue, CancellationToken cancellationToken = default)
    {
        byte[] expected = _codec.Encode(comparisonValue);

        // Another version of the program may have stored the same value with other bytes, such as JSON without a newer property.
        if (_driver.IsReadable && Find(key) is { } stored && !stored.AsSpan().SequenceEqual(expected)
            && _codec.Encode(_codec.Decode(stored)).AsSpan().SequenceEqual(expected))
            expected = stored;
        return WriteAsync(
            DictionaryAction.Update, key, _codec.Encode(newValue), DictionaryCommand.GetFingerprint(expected), cancellationToken);
    }

    /// <summary>Removes a key. Returns false if it is missing.</summary>
    public Task<bool> RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        WriteAsync(DictionaryAction.Remove, key, [], [], cancellationToken);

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
        Capture().Select(entry => KeyValuePair.Create(entry.Key, _codec.Decode(entry.Value))).GetEnumerator();

    /// <inheritdoc/>
    public Task WaitUntilReadyAsync(CancellationToken cancellationToken = default) => _driver.WaitUntilReadyAsync(cancellationToken);

    /// <inheritdoc/>
    public Task SynchronizeAsync(CancellationToken cancellationToken = default) => _driver.SynchronizeAsync(cancellationToken);

    /// <inheritdoc cref="Replica{TState, TResult}.DisposeAsync"/>
    public ValueTask DisposeAsync() => _driver.DisposeAsync();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private byte[]? Find(string key) => _driver.Published.Find(key ?? throw new ArgumentNullException(nameof(key)));

    private IEnumerable<KeyValuePair<string, byte[]>> Capture() => _driver.Read(static state => state.Capture());

    private Task<bool> WriteAsync(DictionaryAction action, string key, byte[] value, byte[] expected, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        return DictionaryCommand.Encode(action, key, value, expected) is { } command
            ? _driver.WriteAsync(command, cancellationToken)
            : Task.FromException<bool>(ReplicatedWriteException.NotApplied(
                MembershipReason.LimitReached,
                $"The key and its value of {value.Length} bytes exceed the limit of {DictionaryCommand.EntryBytesMax} bytes."));
    }

    private void OnPublished(DictionaryState state)
    {
        foreach (var watcher in _watchers) watcher.Reset();
        state.OnChanged = (key, value) =>
        {
            foreach (var watcher in _watchers) watcher.Add(key, value);
        };
    }
}
