using System.Buffers.Binary;
using System.Net;
using Membership.Fuzz.Engine;
using Membership.Keeper.Addresses;
using Membership.Keeper.Routers;
using Membership.KeeperContract;

namespace Membership.Fuzz.Targets;

/// <summary>Fuzzes the VRRP and CARP packets that any host on the network can send to the privileged keeper.</summary>
internal sealed class AdvertisementTarget : FuzzTarget
{
    private const int CarpAuthenticationBytes = 4 * Advertisement.CarpAuthenticationWords;

    private static readonly (RouterProtocol Protocol, string Address)[] Variants =
    [
        (RouterProtocol.Vrrp2, "10.0.0.100"), (RouterProtocol.Vrrp3, "10.0.0.100"), (RouterProtocol.Vrrp3, "fe80::1"),
        (RouterProtocol.Carp, "10.0.0.100"), (RouterProtocol.Carp, "fe80::1"),
    ];

    private readonly RouterIdentity[] _routers =
    [
        .. Variants.Select(static each => new RouterIdentity(
            new VirtualRouterSpec(each.Protocol, 51, 100, 1000, [new("gw", each.Address)], []),
            each.Protocol == RouterProtocol.Vrrp3 ? null : "sesame")),
    ];

    public override string Name => "keeper/advertisements";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["accepted", "mismatch", "malformed"];

    public override bool StoresSeedsInCorpus => false;

    public override int MinExecutionsPerSecond => 0;

    // Each address becomes an object, and each mismatch a sentence.
    public override long GetAllocationLimit(int length) => (64L * length) + (32 * 1024);

    public override IEnumerable<SeedInput> CreateSeedInputs() => Variants.Select((each, index) =>
    {
        var source = IPAddress.Parse(each.Address);
        var packet = _routers[index].BuildPacket(100, source, RouterPacket.GetGroup(source.AddressFamily), usesPseudoHeader: true);
        // CARP's counter is random, and a seed must be reproducible.
        if (each.Protocol == RouterProtocol.Carp) packet.AsSpan(^CarpAuthenticationBytes).Clear();
        RepairMutatedInput(packet);
        return new SeedInput($"packet-{index}", packet);
    });

    public override void RepairMutatedInput(Span<byte> input)
    {
        if (!RouterPacket.TryParse(input, out var packet) || packet.Body.Length < Advertisement.HeaderBytes) return;
        var field =
            input.Slice((packet.IsIpv6 ? RouterPacket.Ipv6HeaderBytes : RouterPacket.Ipv4HeaderBytes) + Advertisement.ChecksumOffset, 2);
        field.Clear();
        BinaryPrimitives.WriteUInt16BigEndian(field, packet.IsIpv6
            ? InternetChecksum.Compute(packet.Body, packet.Source, packet.Destination, RouterPacket.Protocol)
            : InternetChecksum.Compute(packet.Body));
    }

    public override int Run(ReadOnlySpan<byte> input) =>
        Advertisement.TryParse(input, out _) is not { } heard ? 2 : _routers.Any(router => router.FindMismatch(heard) is null) ? 0 : 1;
}
