using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>The main process of a service on a host.</summary>
internal sealed record ServiceInstance(Service Service, string Host, int ProcessId)
{
    /// <summary>Sends a signal to the process. A hang and its end include the workers.</summary>
    public void Signal(string name)
    {
        string[] workers = name == "KILL" ? [] : File.ReadAllText($"/proc/{ProcessId}/task/{ProcessId}/children").Split(' ')[..^1];
        ExternalCommand.Run("kill", [$"-{name}", $"{ProcessId}", .. workers]);
    }
}

/// <summary>The end of a service's process, at a <see cref="Stopwatch"/> timestamp.</summary>
internal sealed record ServiceEnd(Service Service, string Host, long At);

/// <summary>Finds the services in the hosts' process tables, to learn of each end without asking the cluster. Thread-safe.</summary>
internal sealed class ProcessCensus(DebianLab lab)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<int, ServiceInstance> _instances = [];

    public ConcurrentQueue<ServiceEnd> Ends { get; } = new();

    /// <summary>Returns the host of a service that runs once, or that of the primary database. Returns null if there is none.</summary>
    public string? FindOwner(Service service)
    {
        if (service == Service.Database)
            return lab.Names.FirstOrDefault(host => lab.HasAddress(host, $"{ServiceCluster.Database.Address}"));
        return lab.Names.FirstOrDefault(host => FindInstance(service, host) is not null);
    }

    public ServiceInstance? FindInstance(Service service, string host)
    {
        Update();
        lock (_gate) return _instances.Values.FirstOrDefault(instance => instance.Service == service && instance.Host == host);
    }

    public void Update()
    {
        lock (_gate)
        {
            foreach (var instance in _instances.Values.Where(static each => ReadProcessFile(each.ProcessId, "cmdline") == "").ToList())
            {
                _instances.Remove(instance.ProcessId);
                Ends.Enqueue(new ServiceEnd(instance.Service, instance.Host, Stopwatch.GetTimestamp()));
            }

            foreach (var host in lab.Names)
            {
                foreach (var id in ListProcesses(lab.GetCgroup(host)).Where(id => !_instances.ContainsKey(id)))
                {
                    // A new worker has the command line of its parent until it sets its own.
                    if (Identify(id) is { } service && ReadParent(id) is { } parent && Identify(parent) != service)
                        _instances[id] = new ServiceInstance(service, host, id);
                }
            }
        }
    }

    private static IEnumerable<int> ListProcesses(string cgroup)
    {
        try
        {
            return File.ReadAllLines(Path.Combine(cgroup, "cgroup.procs")).Select(static id => int.Parse(id, CultureInfo.InvariantCulture))
                .Concat(Directory.GetDirectories(cgroup).SelectMany(ListProcesses));
        }
        catch (IOException)
        {
            return [];   // The cgroup has just been removed.
        }
    }

    private static Service? Identify(int id) => ReadProcessFile(id, "cmdline").TrimEnd('\0', ' ').Split('\0', ' ') switch
    {
        ["nginx:", "master", .., "/etc/nginx/web.conf"] => Service.Web,
        ["nginx:", "master", .., "/etc/nginx/backend.conf"] => Service.Backend,
        ["nginx:", "master", .., "master_process", "on;"] => Service.Site,
        ["/usr/sbin/mariadbd", "--bind-address=*", ..] => Service.MariaDb,
        ["/usr/bin/python3", var script, _] when script.EndsWith("/writer.py", StringComparison.Ordinal) => Service.Writer,
        [var program, "-D", .. var options] when program.EndsWith("/bin/postgres", StringComparison.Ordinal) && !options.Contains("-C") =>
            Service.Database,
        _ => null,
    };

    private static int? ReadParent(int id) => ReadProcessFile(id, "stat").Split(") ")[^1].Split(' ') is [_, var parent, ..]
        ? int.Parse(parent, CultureInfo.InvariantCulture)
        : null;

    /// <summary>Returns an empty string if the process has ended.</summary>
    private static string ReadProcessFile(int id, string name)
    {
        try
        {
            return File.ReadAllText($"/proc/{id}/{name}");
        }
        catch (IOException)
        {
            return "";
        }
    }
}
