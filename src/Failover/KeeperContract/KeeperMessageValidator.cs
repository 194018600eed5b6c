using System.Text.Json;

namespace Membership.KeeperContract;

/// <summary>Rejects messages that the JSON deserializer accepts although they violate the declared types.</summary>
internal static class KeeperMessageValidator
{
    /// <summary>True when <paramref name="message"/>, which was parsed from <paramref name="line"/>, is safe to act on.</summary>
    public static bool IsValid(object message, ReadOnlySpan<byte> line) => HasValidTokens(line) && message switch
    {
        KeeperCommand.Fence power => Enum.IsDefined(power.Action) && power.Levels.SelectMany(static level => level).All(IsValid),
        KeeperCommand.SetRouters routers => routers.Ending.All(static name => name is not null) && routers.Routers.All(static router =>
            router is { Addresses.Count: > 0 and <= VirtualRouterSpec.AddressesMax, IntervalMs: > 0 } && Enum.IsDefined(router.Protocol)
            && router.Addresses.Select(static each => each?.Address).Concat(router.Peers)
                .All(static address => System.Net.IPAddress.TryParse(address, out _))),
        KeeperCommand.SetClusterState cluster => cluster.Nodes.All(static node =>
            TransientAttributeLimits.IsValid(node.Transient) && node.Configured.Values.All(static value => value is not null))
            && cluster.Parameters?.Values.All(static each => each?.Values.Contains(null) == false) != false,
        KeeperCommand.Install install => install.Secrets.Values.All(static content => content is not null),
        KeeperEvent.TransientAttributes attributes => TransientAttributeLimits.IsValid(attributes.Values),
        KeeperCommand.OrderCopy order => Enum.IsDefined(order.Action) && order.Notification?.Values.Contains(null) != true,
        KeeperEvent.CopyObserved copy => Enum.IsDefined(copy.Data.Activity),
        KeeperEvent.Inventory holding => holding.Resources.All(static each => Enum.IsDefined(each.State) && IsValid(each.Policy)),
        KeeperCommand.StopUnmanaged stop => stop.StopTimeoutMs is >= 0 and <= int.MaxValue,
        KeeperCommand.SetHookCondition hook => Enum.IsDefined(hook.Condition),
        KeeperCommand.TryChecks trial => trial.LimitMs > 0,
        KeeperCommand.Alert alert => alert is { Command.Count: > 0, TimeoutMs: > 0 },
        KeeperCommand.SetExpiryPolicy set => IsValid(set.Policy),
        KeeperEvent.ExpiryPolicySet set => IsValid(set.Policy),
        KeeperEvent.Readiness readiness => readiness.NotReady.All(static each => Enum.IsDefined(each.Cause)),
        KeeperEvent.Troubled troubled => Enum.IsDefined(troubled.Trouble),
        KeeperEvent.FenceResult powered => Enum.IsDefined(powered.State),
        _ => true,
    };

    private static bool IsValid(LeaseExpiryPolicy? policy) =>
        policy is null || (Enum.IsDefined(policy.Action) && policy.GraceMs is null or (>= 0 and <= LeaseExpiryPolicy.GraceMsMax));

    private static bool IsValid(FenceDeviceSpec device) =>
        device.Parameters.Values.Concat(device.SecretFiles?.Values ?? []).All(static value => value is not null);

    // Checks that every string is valid Unicode and no list has a null item. Lists in a resource's settings are checked when it starts.
    private static bool HasValidTokens(ReadOnlySpan<byte> line)
    {
        var reader = new Utf8JsonReader(line);
        try
        {
            var isInSettings = false;
            for (var previous = JsonTokenType.None; reader.Read(); previous = reader.TokenType)
            {
                if (reader is { TokenType: JsonTokenType.PropertyName, CurrentDepth: 1 })
                    isInSettings = reader.ValueTextEquals("settings"u8) || reader.ValueTextEquals("active"u8);
                if (reader.TokenType == JsonTokenType.Null && previous != JsonTokenType.PropertyName && !isInSettings) return false;
                if (reader.ValueIsEscaped) _ = reader.GetString();
            }

            return true;
        }
        catch (InvalidOperationException)
        {
            return false;   // A string contains an unpaired surrogate.
        }
    }
}
