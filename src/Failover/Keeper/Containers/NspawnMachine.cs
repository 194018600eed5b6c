using System.Text.RegularExpressions;
using Membership.Linux;

namespace Membership.Keeper.Containers;

/// <summary>The identity of a systemd-nspawn container, by which it is found even if the keeper did not start it.</summary>
/// <param name="Name">The machine name.</param>
/// <param name="Image">The path of the directory or disk image.</param>
internal sealed partial record NspawnMachine(string Name, string Image)
{
    private const string Program = "systemd-nspawn";

    /// <summary>The part of a machine name, which has at most 64 characters, that is left for the resource's name beside a hash.</summary>
    private const int HashedNameLengthMax = 55;

    /// <summary>A name that is not a valid host name is changed into one, with a hash that keeps it distinct from similar names.</summary>
    public static NspawnMachine For(string resource, ContainerSettings settings)
    {
        var name = ContainerSettings.GetContainerName(resource);
        if (HostName().IsMatch(name)) return new NspawnMachine(name, settings.Image);
        var hash = name.Aggregate(2166136261u, static (sum, letter) => unchecked((sum ^ letter) * 16777619));   // FNV-1a
        var letters = name.Take(HashedNameLengthMax).Select(static letter => char.IsAsciiLetterOrDigit(letter) ? letter : '-');
        return new NspawnMachine($"{string.Concat(letters)}-{hash:x8}".TrimStart('-'), settings.Image);
    }

    /// <summary>
    /// Finds the systemd-nspawn processes of this machine and their children, one of which is the container's init process. Processes in
    /// another network namespace are skipped: they run containers inside other containers.
    /// </summary>
    public IEnumerable<ProcessKey> FindProcesses()
    {
        var all = ProcessEntry.EnumerateAll().Where(static entry => !entry.IsZombie).ToList();
        var network = ReadNetworkNamespace(Environment.ProcessId);
        var supervisors = all.Select(static entry => entry.Key.Id)
            .Where(process => ContainerProcesses.ReadProcFile(process, "comm") == $"{Program}\n"
                && ReadNetworkNamespace(process) == network && IsRunBy(ContainerProcesses.ReadProcFile(process, "cmdline").Split('\0')))
            .ToHashSet();
        return all.Where(entry => supervisors.Contains(entry.Key.Id) || supervisors.Contains(entry.Parent))
            .Select(static entry => entry.Key);
    }

    /// <summary>Returns whether a command line of systemd-nspawn names this machine, or names no machine and uses its image.</summary>
    public bool IsRunBy(IReadOnlyList<string> commandLine) =>
        FindOption(commandLine, "--machine", 'M') is { } name
            ? name == Name
            : (FindOption(commandLine, "--directory", 'D') ?? FindOption(commandLine, "--image", 'i'))?.TrimEnd('/') == Image.TrimEnd('/');

    /// <summary>Returns whether a path is the tmpfs that systemd-nspawn 256 and later mount on the host for this machine.</summary>
    public bool IsSocketDirectory(string path) =>
        path == $"/run/systemd/nspawn/unix-export/{Name}" || path == $"/run/systemd/nspawn/{Name}/unix-export";

    /// <summary>Finds the value in <c>--machine=a</c>, <c>--machine a</c>, <c>-M a</c>, <c>-Ma</c> or, after flags, <c>-bM a</c>.</summary>
    private static string? FindOption(IReadOnlyList<string> words, string option, char letter)
    {
        for (var index = 1; index < words.Count && words[index] != "--"; index++)
        {
            var word = words[index];
            if (word.StartsWith($"{option}=", StringComparison.Ordinal)) return word[(option.Length + 1)..];
            var afterFlags = word is ['-', not '-', ..] ? word[1..].TrimStart('a', 'b', 'j', 'n', 'q', 'x', 'P', 'U') : "";
            if (word == option || afterFlags == $"{letter}") return words.ElementAtOrDefault(index + 1);
            if (afterFlags.StartsWith(letter)) return afterFlags[1..];
        }

        return null;
    }

    private static string? ReadNetworkNamespace(int process) => new FileInfo($"/proc/{process}/ns/net").LinkTarget;

    [GeneratedRegex(@"^(?=.{1,64}$)[A-Za-z0-9]+((-+|\.)[A-Za-z0-9]+)*$")]
    private static partial Regex HostName();
}
