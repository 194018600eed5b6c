using System.Text;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Power;

/// <summary>One device as long as an order lasts, through its agent: a program that reads NAME=VALUE lines, as ClusterLabs' fence agents do.</summary>
/// <param name="until">When its time is over, on the clock of <see cref="LeasePage.Now"/>.</param>
internal sealed class FenceAgent(PowerDevice device, long until, AgentPrograms programs)
{
    /// <summary>What a status that says "off" ends with.</summary>
    private const int OffCode = 2;

    /// <summary>Agents that run ipmitool, which waits 10 s for a BMC that ignores its query for cipher suites.</summary>
    private static readonly string[] IpmiAgents =
        ["fence_ipmilan", "fence_ipmilanplus", "fence_idrac", "fence_ilo3", "fence_ilo4", "fence_ilo5", "fence_imm"];

    private static readonly string[] Places = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

    /// <summary>Parameters that tell a device from others of its kind.</summary>
    private static readonly string[] PlaceNames = ["ip", "ipaddr", "plug", "port"];

    /// <summary>A device that has another guest at the moment may take one later.</summary>
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(500);

    private readonly string _name = Describe(device);
    private TimeSpan _answersIn;
    private string? _deed;   // what became of the switch

    /// <summary>Of the device itself, which may have more than one plug.</summary>
    public string Address => device.Parameters.GetValueOrDefault("ip") ?? device.Parameters.GetValueOrDefault("ipaddr") ?? "";

    /// <summary>As it said last.</summary>
    public PowerState State { get; private set; }

    /// <summary>How that came, for the operator; empty: it has not answered yet.</summary>
    public string Said { get; private set; } = "";

    /// <summary>Asks whether it gives power.</summary>
    public async Task AskAsync()
    {
        if (!await MissesAnswerAsync()) return;
        await Task.Delay(AskAgain);
        _ = await MissesAnswerAsync();
    }

    /// <summary>Switches the power on or off. The agent's own result is not trusted: only a later status query counts.</summary>
    /// <remarks>
    /// Some agents hang after they have switched, so the status is queried alongside one that still runs when time gets short.
    /// The agent is killed early only if that query confirms the switch: killed before it has switched, it would achieve nothing.
    /// </remarks>
    public async Task SwitchAsync(bool on)
    {
        using var confirmed = new CancellationTokenSource();
        var switching = RunSwitchAsync(on ? "on" : "off", confirmed.Token);
        if (await Task.WhenAny(switching, Task.Delay(TimeBeforeConfirmation(Left))) != switching)
        {
            _ = await MissesAnswerAsync();
            if (State == (on ? PowerState.On : PowerState.Off)) await confirmed.CancelAsync();
        }

        await switching;
    }

    private async Task RunSwitchAsync(string action, CancellationToken confirmed)
    {
        try
        {
            _deed = $"its {action} had not returned yet";
            var (how, output) = await RunAsync(action, Left, confirmed);
            if (!confirmed.IsCancellationRequested) _deed = $"its {action} {Outcome(how, output)}";
        }
        catch (ResourceException e)
        {
            _deed = $"its {action} did not run: {e.Message}";
        }
    }

    /// <summary>Asks once. True: it did not answer, and might if it is asked again.</summary>
    private async Task<bool> MissesAnswerAsync()
    {
        State = PowerState.Unknown;
        try
        {
            var began = TimeProvider.System.GetTimestamp();
            var (how, output) = await RunAsync("status", Left);
            _answersIn = TimeProvider.System.GetElapsedTime(began);
            if (programs.IsOver) return false;   // it was killed
            // A script with a mistake, or one without its interpreter's files, ends with 2 as well.
            State = how?.ExitCode == OffCode && output.ReportsOff ? PowerState.Off
                : how is { IsSuccess: true } ? PowerState.On : PowerState.Unknown;
            Tell(StatusText(how, output));
            return State == PowerState.Unknown && how is not null;
        }
        catch (ResourceException e)
        {
            Tell($"cannot be asked: {e.Message}");
            return false;
        }
    }

    private void Tell(string what) => Said = $"{_name} {what}{(_deed is null ? "" : $" ({_deed})")}";

    /// <summary>Also points out an agent that does not follow the interface, so that a test finds it while the node is still on.</summary>
    private string StatusText(ExitStatus? how, AgentOutput output) => State switch
    {
        PowerState.Off => "says off",
        PowerState.On when output.ReportsOn => "says on",
        PowerState.On when output.ReportsOff => $"says on by exit code 0, but printed \"Status: OFF\": off needs exit code {OffCode}",
        PowerState.On =>
            $"says on, but printed no \"Status: ON\": fencing will fail unless it prints \"Status: OFF\" with exit code {OffCode}",
        _ when how?.ExitCode == OffCode => $"did not print the line \"Status: OFF\", which is required: its status {Outcome(how, output)}",
        _ => $"does not say whether it gives power: its status {Outcome(how, output)}",
    };

    private string Outcome(ExitStatus? how, AgentOutput output) =>
        $"{how?.ToString() ?? TimedOut}{(output.LastLine.Length > 0 ? $" and said: {output.LastLine}" : "")}";

    private string TimedOut
    {
        get
        {
            var limit = device.TimeoutMs % 1000 == 0 ? $"{device.TimeoutMs / 1000}s" : $"{device.TimeoutMs}ms";
            var mayNeedCipher = IpmiAgents.Contains(Path.GetFileName(device.Agent)) && !device.Parameters.ContainsKey("cipher");
            var remedy = mayNeedCipher ? "raise it or set cipher: 3 or 17" : "raise it";
            return $"timed out (off_within is {limit}; if the device is only slow, {remedy})";
        }
    }

    private TimeSpan Left => TimeSpan.FromMicroseconds(Math.Max(0, until - LeasePage.Now) / 1000);

    /// <summary>Leaves as much time as this device needs for a status query: at least a quarter of the rest, at most half.</summary>
    private TimeSpan TimeBeforeConfirmation(TimeSpan left) =>
        left - new TimeSpan(Math.Clamp((_answersIn * 1.5).Ticks, left.Ticks / 4, left.Ticks / 2));

    private async Task<(ExitStatus? How, AgentOutput Output)> RunAsync(string action, TimeSpan limit, CancellationToken stop = default)
    {
        if (device.Refusal is { } refusal) throw new ResourceException(refusal);
        var secrets = ReadSecretFiles();
        var program = Find();
        if (limit <= TimeSpan.Zero) throw new ResourceException($"the operation {TimedOut}");
        var parameters = device.Parameters.Where(each => action != "status" || device.NotForStatus?.Contains(each.Key) != true);
        var (how, text) = await programs.RunAsync(program, Input(action, parameters.Concat(secrets)), limit, stop);
        var inline = device.Parameters.Where(each => device.SecretParameters?.Contains(each.Key) == true);
        return (how, AgentOutput.Parse(text, secrets.Concat(inline).Select(static each => each.Value)));
    }

    private Dictionary<string, string> ReadSecretFiles()
    {
        var secrets = device.SecretFiles?.ToDictionary(static each => each.Key, static each => SecretFile.Read(each.Value)) ?? [];
        if (device.SecretFile is { } file) secrets["password"] = SecretFile.Read(file);
        return secrets;
    }

    /// <summary>The last value of a name is the one that counts.</summary>
    private static string Input(string action, IEnumerable<KeyValuePair<string, string>> parameters)
    {
        var lines = new StringBuilder();
        foreach (var (name, value) in parameters)
        {
            if (name.Length == 0 || name.Any(static letter => !char.IsAsciiLetterOrDigit(letter) && letter is not ('_' or '-' or '.')) || value.Any(char.IsControl)) throw new ResourceException($"{OneLine.Of(name)} cannot be given to an agent: names have letters, digits, '_', '-' and '.', and a value is one line");
            lines.Append(name).Append('=').Append(Whole(value)).Append('\n');
        }

        return lines.Append("action=").Append(action).Append('\n').ToString();
    }

    /// <summary>Agents take blanks from the ends of a line, and quotes from around a value: what has such ends gets quotes to be taken.</summary>
    private static string Whole(string value) =>
        value.StartsWith(' ') || value.EndsWith(' ') || (value.Length > 1 && value.StartsWith('"') && value.EndsWith('"')) ? $"\"{value}\"" : value;

    private string Find()
    {
        if (device.Agent.StartsWith('/')) return File.Exists(device.Agent) ? device.Agent : throw new ResourceException($"there is no program {device.Agent} on this machine");
        return device.Agent.Contains('/') ? throw new ResourceException($"an agent is a name or a whole path, not {device.Agent}")
            : Places.Select(place => Path.Combine(place, device.Agent)).FirstOrDefault(File.Exists)
                ?? throw new ResourceException($"there is no program {device.Agent} on this machine. Debian has it in the package fence-agents");
    }

    /// <summary>As <c>fence_apc (ip 10.0.9.1, plug 3)</c>.</summary>
    private static string Describe(PowerDevice device)
    {
        var place = PlaceNames.Where(device.Parameters.ContainsKey).Select(name => $"{name} {OneLine.Of(device.Parameters[name], 60)}").ToList();
        var agent = Path.GetFileName(device.Agent);
        return place.Count == 0 ? agent : $"{agent} ({string.Join(", ", place)})";
    }
}
