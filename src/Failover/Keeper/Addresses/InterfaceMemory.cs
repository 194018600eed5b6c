using System.Globalization;
using System.Net;
using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>The interface that was selected for a virtual IP.</summary>
/// <param name="HostAddress">The host's own address on it.</param>
/// <param name="PrefixLength">The prefix length of that address, or 0 if its subnet does not contain the virtual IP.</param>
internal sealed record InterfaceChoice(string Interface, IPAddress HostAddress, int PrefixLength);

/// <summary>Keeps the choices of <see cref="InterfaceSelector"/> for a keeper that starts while a network is absent. Thread-safe.</summary>
/// <remarks>The file has one line for each virtual IP. It is written in the background, because its disk may hang.</remarks>
internal sealed class InterfaceMemory
{
    private readonly Lock _gate = new();
    private readonly Dictionary<IPAddress, InterfaceChoice> _choices = [];
    private readonly string _path;
    private readonly Action<string> _log;
    private Task _saving = Task.CompletedTask;
    private bool _isSaveQueued;

    /// <param name="runtimeDirectory">Holds the file unless the keeper's unit has a state directory, which survives a reboot.</param>
    public InterfaceMemory(string runtimeDirectory, Action<string> log)
    {
        (_path, _log) = (Path.Join(DurableLocation.Find(runtimeDirectory), "interfaces"), log);
        try
        {
            foreach (var line in File.Exists(_path) ? File.ReadAllLines(_path) : [])
            {
                if (line.Split(' ') is [var virtualIp, var name, var host, var length] && IPAddress.TryParse(virtualIp, out var address)
                    && IPAddress.TryParse(host, out var hostAddress) && byte.TryParse(length, CultureInfo.InvariantCulture, out var bits))
                    _choices[address] = new InterfaceChoice(name, hostAddress, bits);
                else log($"ignoring a damaged line in {_path}");
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log($"cannot read the interfaces of the virtual IPs, so the current routes decide: {e.Message}");
        }
    }

    public string FilePath => _path;

    public InterfaceChoice? Find(IPAddress address)
    {
        lock (_gate) return _choices.GetValueOrDefault(address);
    }

    public void Set(IPAddress address, InterfaceChoice choice)
    {
        lock (_gate)
        {
            if (Find(address) == choice) return;
            _choices[address] = choice;
            if (!_isSaveQueued) (_isSaveQueued, _saving) = (true, SaveAsync(_saving));
        }
    }

    private async Task SaveAsync(Task previous)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        string[] lines;
        lock (_gate)
        {
            _isSaveQueued = false;
            lines =
                [.. from each in _choices select $"{each.Key} {each.Value.Interface} {each.Value.HostAddress} {each.Value.PrefixLength}"];
        }

        try
        {
            new AtomicFile(_path, Durability.PowerLoss).Write(Encoding.UTF8.GetBytes(string.Join('\n', lines) + '\n'));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _log($"cannot record the interfaces of the virtual IPs for the next keeper: {e.Message}");
        }
    }
}
