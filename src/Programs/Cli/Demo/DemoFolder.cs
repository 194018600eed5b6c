using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Cli.Demo;

/// <summary>
/// The temporary directory for all demo files: configuration, key, state, sockets and logs. Deleted at the end unless <c>--keep</c> is
/// given.
/// </summary>
internal sealed class DemoFolder : IDisposable
{
    private const string Prefix = "membership-demo.";
    private const string KeepMarkerFile = "keep";
    private const int KeyBytes = 32;
    private const int RootBytesMax = 46; // Keeps socket paths within the 107-byte limit of a Unix socket address.
    private readonly bool _keep;

    private DemoFolder(string path, bool keep)
    {
        Path = path;
        _keep = keep;
    }

    /// <summary>The path of the directory, which has mode 0700.</summary>
    public string Path { get; }

    /// <summary>The path of the cluster's configuration file.</summary>
    public string ConfigurationPath => System.IO.Path.Combine(Path, "membership.yaml");

    /// <summary>Creates the directory with a configuration and a new key. Also removes directories left behind by killed demos.</summary>
    /// <param name="nodes">The number of nodes.</param>
    /// <param name="addresses">The addresses of the nodes.</param>
    /// <param name="keep">Whether to keep the directory after the demo ends.</param>
    /// <param name="resources">The <c>resources</c> section of the configuration, or an empty string for none.</param>
    public static async Task<DemoFolder> CreateAsync(int nodes, DemoAddresses addresses, bool keep, string resources = "")
    {
        var root = System.IO.Path.GetTempPath();
        if (root.Length > RootBytesMax) root = "/tmp/";
        await RemoveStaleDirectoriesAsync(root);
        var path = System.IO.Path.Combine(
            root, $"{Prefix}{Environment.ProcessId}.{Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(4))}");
        Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        var folder = new DemoFolder(path, keep);
        try
        {
            folder.Write(nodes, addresses, resources);
            return folder;
        }
        catch
        {
            folder.Dispose();
            throw;
        }
    }

    /// <summary>Returns the socket path of a node's daemon.</summary>
    public string GetSocketPath(int node) => System.IO.Path.Combine(Path, $"n{node}.sock");

    /// <summary>Returns the directory in which a node persists its state across restarts.</summary>
    public string GetStateDirectory(int node) => System.IO.Path.Combine(Path, $"n{node}.state");

    /// <summary>Returns the directory of a node's keeper (its resource executor). Must match the path that the daemon chooses.</summary>
    public string GetKeeperDirectory(int node) => System.IO.Path.Combine(GetStateDirectory(node), "keeper");

    /// <summary>Returns the node id for a keeper directory, or null if the directory does not belong to a demo.</summary>
    public static int? ParseNodeFromKeeperDirectory(string directory)
    {
        var state = System.IO.Path.GetFileName(System.IO.Path.GetDirectoryName(directory)) ?? "";
        var name = System.IO.Path.GetFileNameWithoutExtension(state);
        return name is ['n', .. var digits] && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var node)
            ? node
            : null;
    }

    /// <summary>Returns the log file of a node's daemon. The daemon appends to it across restarts.</summary>
    public string GetLogPath(int node) => System.IO.Path.Combine(Path, $"n{node}.log");

    /// <summary>Deletes the directory and its contents, unless it is to be kept.</summary>
    public void Dispose()
    {
        if (!_keep && Directory.Exists(Path)) Directory.Delete(Path, recursive: true);
    }

    private void Write(int nodes, DemoAddresses addresses, string resources)
    {
        if (_keep) File.WriteAllText(System.IO.Path.Combine(Path, KeepMarkerFile), "made by mbr demo --keep\n");
        WritePrivate(
            System.IO.Path.Combine(Path, "demo.key"), $"1 active {Convert.ToBase64String(RandomNumberGenerator.GetBytes(KeyBytes))}\n");
        var yaml = new StringBuilder("cluster: demo\nkey_file: demo.key\ntiming: lan\nquorum: { mode: majority }\nnodes:\n");
        for (var node = 1; node <= nodes; node++)
        {
            var links = string.Join(
                ", ", Enumerable.Range(0, DemoAddresses.LinksPerNode).Select(link => $"\"{addresses.GetEndpoint(node, link)}\""));
            yaml.Append(CultureInfo.InvariantCulture, $"  - {{ name: n{node}, id: {node}, links: [{links}] }}\n");
        }

        WritePrivate(ConfigurationPath, yaml.Append(resources).ToString());
    }

    private static void WritePrivate(string path, string text)
    {
        using var stream = new FileStream(path, new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        });
        stream.Write(Encoding.UTF8.GetBytes(text));
    }

    // A killed demo cannot clean up. The process id in the directory name shows whether its demo still runs. Other users' directories are
    // skipped.
    private static async Task RemoveStaleDirectoriesAsync(string root)
    {
        foreach (var path in Directory.EnumerateDirectories(root, Prefix + "*"))
        {
            var process = System.IO.Path.GetFileName(path)[Prefix.Length..].Split('.')[0];
            if (Directory.Exists($"/proc/{process}") || File.Exists(System.IO.Path.Combine(path, KeepMarkerFile))) continue;
            // The kernel killed the demo's daemons, but not their keepers.
            await KeeperProcesses.KillAllAsync(path + "/", TimeProvider.System);
            try
            {
                Directory.Delete(path, recursive: true);
            }
            catch (UnauthorizedAccessException)
            {
                continue; // The directory belongs to another user.
            }
            catch (DirectoryNotFoundException)
            {
                continue; // Another demo has already deleted it.
            }
        }
    }
}
