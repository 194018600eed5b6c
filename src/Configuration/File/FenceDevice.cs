using Membership.Settings;

namespace Membership.Configuration;

/// <summary>A fence device, such as a BMC or PDU, that can cut a node's power.</summary>
/// <param name="Agent">The fence agent that controls the device, such as <c>fence_ipmilan</c>.</param>
/// <param name="Parameters">The agent's parameters, spelled as in the configuration file.</param>
/// <param name="SecretFile">
/// The absolute path of the file with the device's main secret, usually the password. Null if no secret is needed.
/// </param>
/// <param name="OffWithin">The time limit for all calls to the agent in one fencing operation.</param>
/// <param name="StaysOff">True if the node is not powered on again automatically after fencing.</param>
public sealed record FenceDevice(
    string Agent, IReadOnlyDictionary<string, string> Parameters, string? SecretFile, TimeSpan OffWithin, bool StaysOff)
{
    /// <summary>The absolute paths under <c>secret_files</c>, by parameter name.</summary>
    public IReadOnlyDictionary<string, string> SecretFiles { get; init; } = new Dictionary<string, string>();

    /// <summary>True if the configuration does not set <c>off_within</c>.</summary>
    public bool HasDefaultOffTimeout { get; init; }

    /// <summary>True if the operator states that this device's level cuts all power without the outlets of earlier levels.</summary>
    public bool IsFallback { get; init; }

    /// <summary>The address of the device, or empty. The keeper switches the outlets of one address one after the other.</summary>
    public string Address => GetParameter("ip") ?? GetParameter("ipaddr") ?? "";

    /// <summary>
    /// True if the device is never used, because it is unclear which node it powers. See <see cref="SharedFenceDevices"/>.
    /// </summary>
    public bool HasAmbiguousTarget { get; init; }

    /// <summary>The source location of the device in the configuration file.</summary>
    public (string Path, int Line, int Column) SourceLocation { get; init; } = ("", 0, 0);

    /// <summary>
    /// The parameter that receives the content of <see cref="SecretFile"/>. If the agent's main secret is already set explicitly, this is
    /// <c>password</c>.
    /// </summary>
    public string SecretFileParameter =>
        FenceAgents.GetMainSecretParameter(Agent) is var name && IsParameterSet(name) ? FenceAgents.PasswordParameter : name;

    /// <summary>
    /// Returns a parameter's value, treating dashes and underscores as equal, or null if it is not set. As in the agents, the last
    /// occurrence wins.
    /// </summary>
    public string? GetParameter(string name) => Parameters.LastOrDefault(each => FenceAgents.IsSameParameter(each.Key, name)).Value;

    /// <summary>Returns true if the agent receives this parameter, from the configuration or from a secret file.</summary>
    public bool ProvidesParameter(string name) =>
        IsParameterSet(name) || (SecretFile is not null && FenceAgents.IsSameParameter(SecretFileParameter, name));

    private bool IsParameterSet(string name) =>
        Parameters.Keys.Concat(SecretFiles.Keys).Any(each => FenceAgents.IsSameParameter(each, name));
}
