namespace Membership.Keeper.Addresses;

/// <summary>The stop of one virtual IP.</summary>
/// <param name="Ready">Completes when nothing watches or restores the address any more.</param>
/// <param name="MayReset">Whether this node may still send from the address.</param>
/// <param name="Mac">The virtual MAC address whose device the address uses, or null.</param>
internal sealed record AddressStop(AddressAssignment Assignment, Task Ready, Func<bool> MayReset, VirtualMac? Mac);

/// <summary>
/// Removes the virtual IPs that stop together with one search for their connections, one netlink batch and one deletion of devices. The
/// caller then removes what is left of its own address, and reports the errors. Thread-safe.
/// </summary>
internal sealed class AddressRemover(InterfaceMonitor interfaces, VirtualMacDevices macDevices, TimeProvider time, Action<string> log)
{
    /// <summary>How long a batch waits for further members. Its addresses keep serving meanwhile.</summary>
    private static readonly TimeSpan QuietTime = TimeSpan.FromMilliseconds(5);

    /// <summary>How often late or expected members may prolong that wait.</summary>
    private const int ExtensionsMax = 40;

    private readonly Lock _gate = new();
    private readonly HashSet<AddressAssignment> _expected = [];
    private List<AddressStop> _joining = [];
    private Task? _batch;   // Null unless a batch still takes members.

    /// <summary>Has the next batch wait for an address. The next node starts a set only when all of it has stopped.</summary>
    public void Expect(AddressAssignment assignment)
    {
        lock (_gate) _expected.Add(assignment);
    }

    /// <summary>Withdraws <see cref="Expect"/> for an address that stays.</summary>
    public void Forget(AddressAssignment assignment)
    {
        lock (_gate) _expected.Remove(assignment);
    }

    /// <summary>Completes when the batch that the address has joined is done.</summary>
    public Task RemoveAsync(AddressStop stop)
    {
        lock (_gate)
        {
            _expected.Remove(stop.Assignment);
            _joining.Add(stop);
            return _batch ??= Task.Run(RunBatchAsync);
        }
    }

    private async Task RunBatchAsync()
    {
        var stops = await GatherAsync();
        await Task.WhenAll(stops.Select(static stop => stop.Ready));
        using var reset = new ConnectionReset([.. stops.Where(static stop => stop.MayReset()).Select(static stop => stop.Assignment)], log);
        reset.Run();

        // The newest first, because the removal of a subnet's primary address makes the kernel reinstall the routes of all others.
        interfaces.RemoveAddresses(
        [
            .. stops.Select(static stop => stop.Assignment).OrderByDescending(static each => each.Order)
                .SelectMany(static each => each.ListRemovals()),
        ]);
        macDevices.DeleteTogether([.. stops.Select(static stop => stop.Mac).OfType<VirtualMac>()]);
    }

    /// <summary>An address that stops alone does not wait, so that a chain of <c>with</c> is not delayed at each link.</summary>
    private async Task<List<AddressStop>> GatherAsync()
    {
        Task first;
        lock (_gate) first = _joining[0].Ready;
        await Task.WhenAny(first);
        for (var (extensions, known) = (0, 1); ; extensions++)
        {
            lock (_gate)
            {
                if ((_joining.Count == known && _expected.Count == 0) || extensions == ExtensionsMax)
                {
                    _expected.Clear();
                    (var stops, _joining, _batch) = (_joining, [], null);
                    return stops;
                }

                known = _joining.Count;
            }

            await Task.Delay(QuietTime, time);
        }
    }
}
