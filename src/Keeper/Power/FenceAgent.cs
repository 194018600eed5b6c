using System.Text;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Power;

/// <summary>Controls one fence device during one fencing operation through its agent, a program that reads NAME=VALUE lines like the ClusterLabs fence agents.</summary>
/// <param name="until">The deadline for this device, on the <see cref="LeasePage.Now"/> clock.</param>
internal sealed class FenceAgent(PowerDevice device, long until, AgentPrograms programs)
{
    /// <summary>The exit code with which a status query reports that the power is off.</summary>
    private const int OffCode = 2;

    /// <summary>The agents that run ipmitool, which waits 10 s if a BMC ignores its cipher suite query.</summary>
    private static readonly string[] IpmiAgents =
        ["fence_ipmilan", "fence_ipmilanplus", "fence_idrac", "fence_ilo3", "fence_ilo4", "fence_ilo5", "fence_imm"];

    private static readonly string[] Places = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

    /// <summary>The parameters that identify a device in messages.</summary>
    private static readonly string[] PlaceNames = ["ip", "ipaddr", "plug", "port"];

    /// <summary>The delay before a failed status query is retried. The device may have been busy with another session.</summary>
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(500);

    private readonly string _name = Describe(device);
    private TimeSpan _answersIn;
    private string? _deed;   // The outcome of the on or off action, for messages.

    /// <summary>The network address of the device. Several outlets may share it.</summary>
    public string Address => device.Parameters.GetValueOrDefault("ip") ?? device.Parameters.GetValueOrDefault("ipaddr") ?? "";

    /// <summary>The power state from the latest status query.</summary>
    public PowerState State { get; private set; }

    /// <summary>A description of the latest result for the operator. Empty until the first query has finished.</summary>
    public string Said { get; private set; } = "";

    /// <summary>Queries the power state, retrying once if the query fails.</summary>
    public async Task AskAsync()
    {
        if (!await MissesAnswerAsync()) return;
        await Task.Delay(AskAgain);
        _ = await MissesAnswerAsync();
    }

    /// <summary>Switches the power on or off. The result of that action is not trusted: only a later status query counts.</summary>
    /// <remarks>
    /// Some agents hang after switching the power. If the agent is still running when time gets short, the status is queried concurrently. The agent is killed early only if that query confirms the new state, because killing it before it has switched would achieve nothing.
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
            _deed = $"action {action} had not returned yet";
            var (how, output) = await RunAsync(action, Left, confirmed);
            if (!confirmed.IsCancellationRequested) _deed = $"action {action} {Outcome(how, output)}";
        }
        catch (ResourceException e)
        {
            _deed = $"action {action} could not be run: {e.Message}";
        }
    }

    /// <summary>Runs one status query. Returns true if the query was inconclusive and a retry might succeed.</summary>
    private async Task<bool> MissesAnswerAsync()
    {
        State = PowerState.Unknown;
        try
        {
            var began = TimeProvider.System.GetTimestamp();
            var (how, output) = await RunAsync("status", Left);
            _answersIn = TimeProvider.System.GetElapsedTime(began);
            if (programs.IsOver) return false;   // The agent was killed because the operation was aborted.
            // Exit code 2 alone does not prove "off": a broken script, or one whose interpreter files are missing, also exits with 2.
            State = how?.ExitCode == OffCode && output.ReportsOff ? PowerState.Off
                : how is { IsSuccess: true } ? PowerState.On : PowerState.Unknown;
            Tell(StatusText(how, output));
            return State == PowerState.Unknown && how is not null;
        }
        catch (ResourceException e)
        {
            Tell($"cannot be queried: {e.Message}");
            return false;
        }
    }

    private void Tell(string what) => Said = $"{_name} {what}{(_deed is null ? "" : $" ({_deed})")}";

    /// <summary>Describes a status result. It also flags an agent that violates the fence agent interface, so that a device test reveals this while the node is still on.</summary>
    private string StatusText(ExitStatus? how, AgentOutput output) => State switch
    {
        PowerState.Off => "reports power off",
        PowerState.On when output.ReportsOn => "reports power on",
        PowerState.On when output.ReportsOff => $"reports power on (exit code 0) but printed \"Status: OFF\": power off must be reported with exit code {OffCode}",
        PowerState.On =>
            $"reports power on but did not print \"Status: ON\": fencing will fail unless it prints \"Status: OFF\" with exit code {OffCode}",
        _ when how?.ExitCode == OffCode => $"did not print the required line \"Status: OFF\": the status query {Outcome(how, output)}",
        _ => $"did not report the power state: the status query {Outcome(how, output)}",
    };

    private string Outcome(ExitStatus? how, AgentOutput output) =>
        $"{how?.ToString() ?? TimedOut}{(output.LastLine.Length > 0 ? $" and printed: {output.LastLine}" : "")}";

    private string TimedOut
    {
        get
        {
            var limit = device.TimeoutMs % 1000 == 0 ? $"{device.TimeoutMs / 1000}s" : $"{device.TimeoutMs}ms";
            var mayNeedCipher = IpmiAgents.Contains(Path.GetFileName(device.Agent)) && !device.Parameters.ContainsKey("cipher");
            var remedy = mayNeedCipher ? "increase it or set cipher: 3 or 17" : "increase it";
            return $"timed out (off_within is {limit}; if the device is just slow, {remedy})";
        }
    }

    private TimeSpan Left => TimeSpan.FromMicroseconds(Math.Max(0, until - LeasePage.Now) / 1000);

    /// <summary>Returns how long to wait for the switch before querying the status. It reserves the time that this device needs for a query: between a quarter and half of the remaining time.</summary>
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

    /// <summary>Formats the agent's standard input. The action comes last, because the last value of a repeated name wins.</summary>
    private static string Input(string action, IEnumerable<KeyValuePair<string, string>> parameters)
    {
        var lines = new StringBuilder();
        foreach (var (name, value) in parameters)
        {
            if (name.Length == 0 || name.Any(static letter => !char.IsAsciiLetterOrDigit(letter) && letter is not ('_' or '-' or '.')) || value.Any(char.IsControl)) throw new ResourceException($"invalid fence agent parameter {OneLine.Of(name)}: a name may contain only letters, digits, '_', '-' and '.', and a value must be a single line");
            lines.Append(name).Append('=').Append(Whole(value)).Append('\n');
        }

        return lines.Append("action=").Append(action).Append('\n').ToString();
    }

    /// <summary>Adds quotes to a value that has surrounding spaces or quotes, because fence agents trim spaces and strip one pair of quotes.</summary>
    private static string Whole(string value) =>
        value.StartsWith(' ') || value.EndsWith(' ') || (value.Length > 1 && value.StartsWith('"') && value.EndsWith('"')) ? $"\"{value}\"" : value;

    private string Find()
    {
        if (device.Agent.StartsWith('/')) return File.Exists(device.Agent) ? device.Agent : throw new ResourceException($"fence agent {device.Agent} not found on this node");
        return device.Agent.Contains('/') ? throw new ResourceException($"a fence agent must be a program name or an absolute path, not {device.Agent}")
            : Places.Select(place => Path.Combine(place, device.Agent)).FirstOrDefault(File.Exists)
                ?? throw new ResourceException($"fence agent {device.Agent} not found on this node. On Debian, install the package fence-agents");
    }

    /// <summary>Formats a device name for messages, for example <c>fence_apc (ip 10.0.9.1, plug 3)</c>.</summary>
    private static string Describe(PowerDevice device)
    {
        var place = PlaceNames.Where(device.Parameters.ContainsKey).Select(name => $"{name} {OneLine.Of(device.Parameters[name], 60)}").ToList();
        var agent = Path.GetFileName(device.Agent);
        return place.Count == 0 ? agent : $"{agent} ({string.Join(", ", place)})";
    }
}
