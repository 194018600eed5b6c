using System.Runtime.InteropServices;
using Membership.Corosync.Hosting;
using Membership.Linux;

namespace Membership.Corosync.Ipc;

/// <summary>Hosts libqb services on the event loop, and passes each connection's requests to its handler.</summary>
internal sealed unsafe class IpcServer : IDisposable
{
    private const int AccessDenied = 13, AddressInUse = 98;

    private readonly EventLoop _loop;
    private readonly List<Listener> _services = [];
    private readonly Dictionary<nint, (Listener Service, IpcConnection Connection, IIpcHandler Handler)> _clients = [];
    private (uint User, uint Group) _acceptedClient;
    private int _lastWatched;

    public IpcServer(EventLoop loop)
    {
        (_loop, Instance) = (loop, this);
        loop.BeforeWait += FlushConnections;
    }

    /// <summary>Decides from the effective user id and group id whether a client may connect.</summary>
    public Func<uint, uint, bool> IsAdmitted { get; set; } = static (_, _) => false;

    // libqb passes no context to its poll callbacks, so a process can have only one server. Set before any callback runs.
    private static IpcServer Instance { get; set; } = null!;

    /// <exception cref="BridgeException">The service's socket cannot be opened.</exception>
    public Listener Listen(string name, Func<IpcConnection, IIpcHandler> createHandler)
    {
        var callbacks = new Libqb.ServiceCallbacks { Accept = &OnAccept, Created = &OnCreated, Request = &OnRequest, Closed = &OnClosed };
        var poll = new Libqb.PollCallbacks { Add = &OnWatch, Modify = &OnWatch, Remove = &OnUnwatch };
        var handle = Libqb.CreateService(name, _services.Count, Libqb.SharedMemoryTransport, &callbacks);
        if (handle == 0) throw new BridgeException(BridgeExitCode.InputOutput, $"cannot serve {name}: out of memory");
        Libqb.SetPollCallbacks(handle, &poll);
        var error = -Libqb.Listen(handle);
        if (error == AddressInUse)
            throw new BridgeException(BridgeExitCode.AlreadyRunning, $"another process already serves {name}. Stop corosync first.");
        if (error != 0) throw new BridgeException(BridgeExitCode.InputOutput, $"cannot serve {name}: {Libc.Describe(error)}");
        Libqb.SetRate(handle, Libqb.RateFast);
        _services.Add(new Listener(handle, name, createHandler));
        return _services[^1];
    }

    /// <summary>Disconnects all clients and removes their shared memory.</summary>
    public void Dispose()
    {
        _clients.Clear();
        foreach (var service in _services) Libqb.DestroyService(service.Handle);
    }

    [UnmanagedCallersOnly]
    private static int OnAccept(nint handle, uint user, uint group)
    {
        Instance._acceptedClient = (user, group);   // libqb next calls OnWatch for the client's socket, and then OnCreated.
        if (Instance.IsAdmitted(user, group)) return 0;
        BridgeLog.Write(
            $"denied access to {IpcConnection.DescribeClient(handle)} with uid {user} and gid {group}. "
            + "To admit it, add the user or group to a file in /etc/corosync/uidgid.d and run: corosync-cfgtool -R");
        return -AccessDenied;
    }

    [UnmanagedCallersOnly]
    private static void OnCreated(nint handle)
    {
        var service = Instance._services[Libqb.GetServiceId(handle)];
        var connection = new IpcConnection(handle, Instance._lastWatched, service.Name, Instance._acceptedClient, Instance._loop);
        Instance._clients[handle] = (service, connection, service.CreateHandler(connection));
    }

    [UnmanagedCallersOnly]
    private static int OnRequest(nint handle, byte* request, nuint length)
    {
        var (_, connection, handler) = Instance._clients[handle];
        try
        {
            // libqb passes the length that the client claims, without checking it.
            if (length > (nuint)Libqb.GetBufferSize(handle)) throw new InvalidDataException("the request is larger than its buffer");
            if (!connection.IsClosed) handler.Handle(new IpcReader(new ReadOnlySpan<byte>(request, (int)length)));
        }
        catch (InvalidDataException malformed)
        {
            connection.Disconnect(malformed.Message);
        }
        catch (Exception unexpected)
        {
            Instance._loop.Supervise(Task.FromException(unexpected));   // An exception must not unwind through libqb.
        }

        return 0;
    }

    [UnmanagedCallersOnly]
    private static int OnClosed(nint handle)
    {
        if (!Instance._clients.Remove(handle, out var client)) return 0;
        client.Connection.Dispose();
        client.Handler.Dispose();
        return 0;
    }

    [UnmanagedCallersOnly]
    private static int OnWatch(int priority, int descriptor, int events, nint context, nint callback)
    {
        Instance._lastWatched = descriptor;
        Instance._loop.Watch(
            descriptor,
            () => Instance.GetPollEvents(context, events),
            ready =>
            {
                if (((delegate* unmanaged<int, int, nint, int>)callback)(descriptor, ready, context) < 0)
                    Instance._loop.Unwatch(descriptor);
            });
        return 0;
    }

    [UnmanagedCallersOnly]
    private static int OnUnwatch(int descriptor)
    {
        Instance._loop.Unwatch(descriptor);
        return 0;
    }

    /// <param name="context">For the socket of a connection, this is its handle.</param>
    private short GetPollEvents(nint context, int events)
    {
        if (!_clients.TryGetValue(context, out var client)) return (short)events;
        if (client.Service.IsPaused) events &= ~EventLoop.Readable;   // libqb leaves these requests unread, so polling for them would spin.
        return (short)(client.Connection.WantsToWrite ? events | EventLoop.Writable : events);
    }

    private void FlushConnections()
    {
        foreach (var (handle, client) in _clients)
        {
            client.Connection.FlushEvents();
            if (client.Connection.IsClosed) Libqb.Disconnect(handle);
        }
    }

    /// <summary>One service, such as <c>cpg</c>.</summary>
    internal sealed record Listener(nint Handle, string Name, Func<IpcConnection, IIpcHandler> CreateHandler)
    {
        /// <summary>Flow control for all clients of the service. See <see cref="Libqb.RateOff"/>.</summary>
        public bool IsPaused
        {
            get;
            set
            {
                if (field != value) Libqb.SetRate(Handle, value ? Libqb.RateOff : Libqb.RateFast);
                field = value;
            }
        }
    }
}
