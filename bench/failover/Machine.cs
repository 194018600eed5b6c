using System.Diagnostics;
using System.Globalization;
using Membership.Bench.Addresses;
using Membership.Namespaces;

namespace Membership.Bench.Failover;

/// <summary>One machine: a network of its own, and when it is switched on also processes, mounts and a name of its own.</summary>
/// <remarks>Its first process is a shell that starts what shall run and then only waits; when that one is killed, the kernel ends everything on the machine at once.</remarks>
internal sealed class Machine : IDisposable
{
    /// <summary>
    /// The system's folders that some programs insist on are copies that outlive a loss of power, as a disk does; /run and shared memory are new at each start.
    /// </summary>
    private const string SwitchOn = """
        mount --make-rprivate /
        hostname "$1"
        for folder in /etc/ha.d /etc/corosync /var/lib/heartbeat /var/lib/corosync /var/lib/pacemaker /var/log; do
            [ -d $folder ] || continue
            if [ ! -d "$2$folder" ]; then
                mkdir -p "$2$folder"
                [ $folder = /var/log ] || cp -a $folder/. "$2$folder"
            fi
            mount --bind "$2$folder" $folder
        done
        mount -t tmpfs -o mode=755 tmpfs /run
        mount -t tmpfs tmpfs /dev/shm
        ip address replace "$3/24" dev l0
        . "$2/boot"
        while :; do sleep 3600; done
        """;

    /// <summary>What the stand-in of a power device (tests/support/StandIns) says of the machine.</summary>
    private const string PowerFile = "/power.1";

    private readonly TestBed _bed;
    private Process? _power;

    public Machine(TestBed bed, int host)
    {
        (_bed, Host) = (bed, host);
        Folder = Directory.CreateDirectory(Path.Combine(bed.Folder, Name)).FullName;
        Card = NetworkCard.Number(new NetworkCard(bed.Network.Namespace(host), "l0").Address);
    }

    /// <summary>Number in the network, from 1.</summary>
    public int Host { get; }

    public string Name => $"n{Host}";

    /// <summary>Its disk.</summary>
    public string Folder { get; }

    /// <summary>Ethernet address of its network card.</summary>
    public ulong Card { get; }

    /// <summary>When it was switched on last.</summary>
    public long OnSince { get; private set; }

    /// <summary>Writes a file to its disk.</summary>
    public void Write(string path, string text, UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite)
    {
        var full = Folder + path;
        Directory.CreateDirectory(Path.GetDirectoryName(full) ?? Folder);
        File.WriteAllText(full, text);
        File.SetUnixFileMode(full, mode);
    }

    /// <summary>Switches it on: runs <paramref name="boot"/>, lines of a shell that start programs in the background.</summary>
    public void On(string boot)
    {
        Write("/boot", boot + "\n");
        _bed.Network.SetCables(Host, plugged: true);
        var start = new ProcessStartInfo("sh") { RedirectStandardInput = true };
        // Some of these programs restart a machine that they take for broken, or set its clock: here that would be the real one.
        string[] arguments =
        [
            "-c", $"exec \"$@\" > '{Folder}/console' 2>&1", "sh",
            "setpriv", "--bounding-set=-sys_boot,-sys_time", "ip", "netns", "exec", _bed.Network.Namespace(Host),
            "unshare", "--mount", "--pid", "--fork", "--kill-child", "--uts", "--ipc", "--mount-proc",
            "sh", "-c", SwitchOn, "sh", Name, Folder, VirtualNetwork.Address(Host).ToString(),
        ];
        foreach (var argument in arguments) start.ArgumentList.Add(argument);
        Write(PowerFile, "on\n");
        _power = Process.Start(start) ?? throw new CommandFailedException("sh cannot be started");
        OnSince = Stopwatch.GetTimestamp();
    }

    /// <summary>Its power is gone: the cable first, for a process that is merely killed closes its connections, then everything that runs there.</summary>
    public void Off()
    {
        _bed.Network.SetCables(Host, plugged: false);
        Dispose();
        Write(PowerFile, "off\n");
        // The namespace lives on, but no kernel remembers its addresses and packet filters after that.
        Command.Run("ip", "-n", _bed.Network.Namespace(Host), "-4", "address", "flush", "dev", "l0");
        Command.Run("ip", "netns", "exec", _bed.Network.Namespace(Host), "nft", "flush", "ruleset");
    }

    /// <summary>Runs a line of a shell on it and returns what was printed, whatever the exit code.</summary>
    public string Run(string line) => First is { } first
        ? Command.Execute("nsenter", "--target", $"{first}", "--mount", "--pid", "--uts", "--ipc", "--net", "sh", "-c", line).Output
        : "";

    /// <summary>Processes that belong to no start of the machine itself, or only those of one name.</summary>
    public IReadOnlyList<int> Processes(string? name = null)
    {
        string[] own = ["sleep", "unshare"];
        var first = First;
        return [.. Command.Run("ip", "netns", "pids", _bed.Network.Namespace(Host)).Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(id => int.Parse(id, CultureInfo.InvariantCulture))
            .Where(id => id != first && NameOf(id) is { } found && (name is null ? !own.Contains(found) : found == name))];
    }

    /// <summary>Ends everything on it.</summary>
    public void Dispose()
    {
        if (_power is null) return;
        if (First is { } first) Native.Signal(first, Native.SignalKill);
        else Native.Signal(_power.Id, Native.SignalKill);
        _power.WaitForExit();
        _power.Dispose();
        _power = null;
    }

    /// <summary>The first process of the machine, as the machine around it counts.</summary>
    private int? First => _power is not null && Read($"/proc/{_power.Id}/task/{_power.Id}/children") is { Length: > 0 } child
        ? int.Parse(child.Split(' ')[0], CultureInfo.InvariantCulture)
        : null;

    private static string? NameOf(int process) => Read($"/proc/{process}/comm")?.TrimEnd();

    private static string? Read(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (IOException)
        {
            return null;   // the process has ended
        }
    }
}
