using Membership.Keeper.Addresses;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Routers;

/// <summary>All VRRP and CARP routers of the keeper, and the virtual IPs that it serves.</summary>
/// <param name="directory">The keeper's runtime directory. The next keeper advertises from a file there until a daemon connects.</param>
internal sealed class VirtualRouters(string directory, InterfaceMonitor interfaces, Action<string> log, TimeProvider time)
{
    /// <summary>Warnings are reported at most this often, because other hosts control how fast they change.</summary>
    private static readonly TimeSpan WarningInterval = TimeSpan.FromSeconds(1);

    private readonly string _file = Path.Combine(directory, "routers.json");
    private readonly Dictionary<string, RouterSeat> _served = [];
    private List<RouterInstance> _routers = [];
    private IReadOnlyList<string> _ending = [];
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _warningsChangedAt;

    /// <summary>Raised without the lock.</summary>
    public event Action? WarningsChanged;

    /// <summary>Protects all routers and seats.</summary>
    public Lock Gate { get; } = new();

    public IReadOnlyList<ScanWarning> Warnings { get; private set; } = [];

    public bool IsEmpty => _routers.Count == 0;

    public TimeProvider Time => time;

    /// <summary>The monotonic time in which all elections run.</summary>
    public TimeSpan Now => time.GetElapsedTime(0);

    /// <summary>Completes when any router may have changed its state. Read it under the lock.</summary>
    public Task NextChange => _changed.Task;

    /// <summary>Continues with the routers of the previous keeper.</summary>
    public void Restore()
    {
        if (!File.Exists(_file)) return;
        if (KeeperJson.TryRead(File.ReadAllBytes(_file), out KeeperCommand? saved, out _) && saved is KeeperCommand.SetRouters routers)
            Configure(routers);
        else log($"cannot parse {_file}; nothing is advertised until the daemon connects");
    }

    public void Configure(KeeperCommand.SetRouters command)
    {
        lock (Gate)
        {
            var previous = _routers;
            _routers =
                [.. command.Routers.Select(spec => previous.Find(each => each.TryUpdate(spec))
                    ?? new RouterInstance(spec, this, interfaces))];
            foreach (var router in previous.Except(_routers)) router.Dispose();
            (_ending, _warningsChangedAt) = (command.Ending, 0);
            OnRouterChanged();
        }

        try
        {
            new AtomicFile(_file, Durability.ProcessCrash).Write(KeeperJson.SerializeLine(command));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log($"cannot write {_file}, so a restarted keeper would advertise only after the daemon connects: {e.Message}");
        }
    }

    /// <summary>Returns the router that advertises a resource's address, or null. Needs no lock.</summary>
    public RouterInstance? Find(string resource) => _routers.Find(router => router.Spec.Addresses.Any(each => each.Resource == resource));

    /// <summary>Returns whether a start of the resource would first have to listen for a master on this interface.</summary>
    public bool MustListen(string resource, HostInterface nic)
    {
        if (Find(resource) is not { } router || router.Spec.Name != resource) return false;
        lock (Gate) return router.MustListen(nic);
    }

    public bool IsEnding(RouterInstance router) => _ending.Contains(router.Spec.Name);

    public List<RouterSeat> ListServed(VirtualRouterSpec router) =>
        [.. router.Addresses.Select(each => _served.GetValueOrDefault(each.Resource)).OfType<RouterSeat>()];

    /// <summary>Records every active virtual IP, because a reload can give it a router at any time.</summary>
    public void SetServed(RouterSeat seat, bool isServed)
    {
        lock (Gate)
        {
            if (isServed) _served[seat.Name] = seat;
            else if (_served.GetValueOrDefault(seat.Name) == seat) _served.Remove(seat.Name);
            Find(seat.Name)?.Poll();
        }
    }

    public void OnRouterChanged()
    {
        Interlocked.Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
        if (time.GetElapsedTime(_warningsChangedAt) < WarningInterval) return;
        List<ScanWarning> current = [.. _routers.SelectMany(router => router.Findings.List(Now, router.Spec.Name))];
        if (current.SequenceEqual(Warnings)) return;
        foreach (var warning in
            current.ExceptBy(Warnings.Select(static old => (old.Name, old.Kind)), static each => (each.Name, each.Kind)))
            log($"{warning.Name}: {warning.Text}");
        (Warnings, _warningsChangedAt) = (current, time.GetTimestamp());
        Task.Run(() => WarningsChanged?.Invoke()).LogOnFailure("reporting the warnings of routers");
    }
}
