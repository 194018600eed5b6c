namespace Membership.Client;

/// <summary>Holds the lock of one instance, and acquires it again after each loss.</summary>
internal sealed class ServiceRegistration(LockClient locks, string lockName, string instanceId, TimeProvider time) : IServiceRegistration
{
    private static readonly TimeSpan ListingPollInterval = TimeSpan.FromMilliseconds(2);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _disposed = new();
    private readonly TaskCompletionSource _firstWrite = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private string _value = "";
    private volatile HeldLock? _held;

    public string InstanceId => instanceId;

    public bool IsRegistered => _held is { IsHeld: true };

    public Task Completion { get; private set; } = Task.CompletedTask;

    /// <summary>Returns when the daemon lists the instance.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        Completion = KeepRegisteredAsync();
        try
        {
            await await Task.WhenAny(_firstWrite.Task, Completion).WaitAsync(cancellationToken).ConfigureAwait(false);
            while (!IsListed(await locks.GetAsync(lockName, cancellationToken).ConfigureAwait(false)))
            {
                ObjectDisposedException.ThrowIf(Completion.IsCompletedSuccessfully, locks);
                await await Task.WhenAny(Task.Delay(ListingPollInterval, time, cancellationToken), Completion).ConfigureAwait(false);
            }
        }
        catch
        {
            await DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    public void Update(string value)
    {
        ArgumentNullException.ThrowIfNull(value);
        if (ServiceNames.CheckValue(value) is { } error) throw new ArgumentException(error, nameof(value));
        lock (_gate)
        {
            _value = value;
            _held?.TryWrite(ServiceNames.EncodeValue(_held.FencingToken, value));   // A lost lock gets the value when it is acquired again.
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _disposed.CancelAsync().ConfigureAwait(false);
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private bool IsListed(LockSnapshot state) =>
        _held is { } held && ServiceNames.DecodeValue(held.FencingToken, state.Value.Span) is not null;

    private async Task KeepRegisteredAsync()
    {
        try
        {
            await locks.ElectAsync(lockName, HoldAsync, _disposed.Token).ConfigureAwait(false);
        }
        catch (Exception ended)
            when (ended is ObjectDisposedException || (ended is OperationCanceledException && _disposed.IsCancellationRequested))
        {
            // The registration or its client has been disposed.
        }
    }

    private Task HoldAsync(HeldLock held, CancellationToken cancellationToken)
    {
        lock (_gate) (_held = held).TryWrite(ServiceNames.EncodeValue(held.FencingToken, _value));
        _firstWrite.TrySetResult();
        return Task.Delay(Timeout.Infinite, cancellationToken);
    }
}
