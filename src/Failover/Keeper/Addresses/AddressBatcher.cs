using Membership.KeeperContract;

namespace Membership.Keeper.Addresses;

/// <summary>The steps in the start of one virtual IP.</summary>
/// <param name="ProbeAsync">Probes for a duplicate, requests the guard before its first wait, and completes with both.</param>
/// <param name="TryAssign">Returns the assignment to add now, or null if another host may have the address.</param>
/// <param name="OnAdded">Gets the assignment and the kernel's answer to it: 0 or an errno.</param>
internal sealed record AddressStart(Func<Task> ProbeAsync, Func<AddressAssignment?> TryAssign, Action<AddressAssignment, int> OnAdded);

/// <summary>
/// Starts the virtual IPs that are requested together with one nftables transaction, one wait for duplicates and one netlink batch. An
/// address that fails or has to wait longer leaves its batch. Thread-safe.
/// </summary>
internal sealed class AddressBatcher(InterfaceMonitor interfaces, AddressGuardWorker guards)
{
    /// <summary>How often late members may prolong the wait of a batch.</summary>
    private const int ExtensionsMax = 32;

    private readonly Lock _gate = new();
    private readonly Queue<Member> _joining = [];
    private TaskCompletionSource? _joined;   // Null unless a batch still takes members.

    private sealed class Member(AddressStart steps)
    {
        public AddressStart Steps => steps;

        public TaskCompletionSource<bool> Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Exception? Error { get; set; }

        public AddressAssignment? Assignment { get; set; }

        /// <summary>Runs a step, unless an earlier one has failed.</summary>
        public void Try(Action step)
        {
            try
            {
                if (Error is null) step();
            }
            catch (Exception e)
            {
                Error = e;
            }
        }
    }

    /// <summary>Runs the steps, and throws what they throw. Returns false if the address has been probed, but not assigned.</summary>
    public Task<bool> StartAsync(AddressStart steps)
    {
        var member = new Member(steps);
        lock (_gate)
        {
            _joining.Enqueue(member);
            if (_joined is null) Task.Run(RunBatchAsync).StopProcessOnFailure("starting virtual IPs");
            (_joined ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).TrySetResult();
        }

        return member.Done.Task;
    }

    private async Task RunBatchAsync()
    {
        List<Member> members = [];
        List<Task> probes = [];
        for (var extensions = 0; ; extensions++)
        {
            Task? joined;
            using (guards.PostponeChanges())
            {
                while (TakeMember(staysOpen: extensions < ExtensionsMax, out joined) is { } member)
                {
                    members.Add(member);
                    probes.Add(ProbeAsync(member));
                }
            }

            if (joined is null) break;
            if (await Task.WhenAny(joined, Task.WhenAll(probes)) != joined) extensions = ExtensionsMax;
        }

        await Task.WhenAll(probes);
        foreach (var member in members) member.Try(() => member.Assignment = member.Steps.TryAssign());
        Add(members.FindAll(static member => member.Assignment is not null));

        // Only now, so that the reports and the monitoring of the first addresses do not delay the last.
        foreach (var member in members)
        {
            if (member.Error is { } error) member.Done.SetException(error);
            else member.Done.SetResult(member.Assignment is not null);
        }
    }

    /// <summary>Returns the next member, or null and a task that completes when another one joins. A closed batch gets no task.</summary>
    private Member? TakeMember(bool staysOpen, out Task? joined)
    {
        lock (_gate)
        {
            joined = null;
            if (_joining.TryDequeue(out var member)) return member;
            _joined = staysOpen ? new(TaskCreationOptions.RunContinuationsAsynchronously) : null;
            joined = _joined?.Task;
            return null;
        }
    }

    private static async Task ProbeAsync(Member member)
    {
        try
        {
            await member.Steps.ProbeAsync();
        }
        catch (Exception e)
        {
            member.Error = e;
        }
    }

    private void Add(List<Member> members)
    {
        List<(Member Member, AddressAssignment Assignment, AddressEntry Addition)> prepared = [];
        foreach (var member in members)
        {
            if (member.Assignment is { } assignment) member.Try(() => prepared.Add((member, assignment, assignment.PrepareAddition())));
        }

        var errnos = interfaces.AddAddresses(prepared.ConvertAll(static each => each.Addition));
        foreach (var (index, (member, assignment, _)) in prepared.Index())
            member.Try(() => member.Steps.OnAdded(assignment, errnos[index]));
    }
}
