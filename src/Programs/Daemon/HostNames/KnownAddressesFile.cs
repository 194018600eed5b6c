using System.Net;
using System.Text;
using Membership.Linux;
using Membership.Settings;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.HostNames;

/// <summary>Stores the last working address of each host name in the state directory, for a restart during a DNS outage.</summary>
/// <remarks>The entries are only addresses to try, so a stale, damaged or missing file is harmless.</remarks>
internal sealed class KnownAddressesFile(string directory, ILogger logger)
{
    /// <summary>The name of the file in the state directory.</summary>
    public const string Name = "addresses";

    private readonly string _path = Path.Combine(directory, Name);
    private string _savedText = "";
    private bool _isFailing;

    /// <summary>Returns the valid entries.</summary>
    public Dictionary<LinkAddress, IPAddress> Read()
    {
        try
        {
            if (new FileInfo(_path) is { Exists: true, LinkTarget: null }) _savedText = File.ReadAllText(_path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            HostNameLog.FileUnusable(logger, _path, error.Message);
        }

        Dictionary<LinkAddress, IPAddress> entries = [];
        foreach (var line in _savedText.Split('\n'))
        {
            if (line.Split(' ') is [var key, var value] && LinkAddress.TryParse(key, out var link)
                && NodeAddress.TryParse(value, out var address))
                entries[link] = address;
        }

        return entries;
    }

    /// <summary>Replaces the file if it differs. After a failure, the next call tries again.</summary>
    public void SaveIfChanged(IReadOnlyDictionary<LinkAddress, IPAddress> entries)
    {
        var text = string.Concat(entries.Select(static entry => $"{entry.Key} {entry.Value}\n").Order(StringComparer.Ordinal));
        if (text == _savedText) return;
        try
        {
            Write(text);
            (_savedText, _isFailing) = (text, false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (!_isFailing) HostNameLog.FileUnusable(logger, _path, error.Message);
            _isFailing = true;
        }
    }

    private void Write(string text) =>
        new AtomicFile(_path, Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly }.Write(Encoding.UTF8.GetBytes(text));
}
