using System.Buffers.Binary;
using System.Net;
using Membership.Keeper.Addresses;

namespace Membership.Keeper.Tests;

/// <summary>Checks the bytes of IPv6 neighbour discovery probes and advertisements.</summary>
public class NeighbourMessageTests
{
    private const int HeaderBytes = 40, FrameBytes = 14, FlagsOffset = HeaderBytes + 4;

    private static readonly byte[] MacAddress = [0x02, 0x11, 0x22, 0x33, 0x44, 0x55];

    [Fact]
    public void The_checksum_is_right_for_every_address()
    {
        for (var last = 0; last <= ushort.MaxValue; last++)
        {
            var messages = new NeighbourMessages(MacAddress, IPAddress.Parse($"2001:db8::{last:x}"));

            Assert.Equal(ushort.MaxValue, ComputeChecksum(messages.BuildProbe().AsSpan(FrameBytes)));
            Assert.Equal(ushort.MaxValue, ComputeChecksum(messages.BuildAdvertisement(isRouter: false)));
        }
    }

    [Theory]
    [InlineData(false, 0x20)]
    [InlineData(true, 0xA0)]
    public void Advertisement_sets_the_router_flag_only_on_a_router(bool isRouter, byte flags) =>
        Assert.Equal(flags, new NeighbourMessages(MacAddress, IPAddress.Parse("2001:db8::1")).BuildAdvertisement(isRouter)[FlagsOffset]);

    [Fact]
    public void Probe_has_a_link_local_source_address_so_that_the_reply_is_unicast() =>
        Assert.Equal(
            IPAddress.Parse("fe80::11:22ff:fe33:4455"),
            new IPAddress(new NeighbourMessages(MacAddress, IPAddress.Parse("2001:db8::1")).BuildProbe().AsSpan(FrameBytes + 8, 16)));

    /// <summary>Computes the receiver's checksum (RFC 1071) over both addresses, the length, the protocol and the message.</summary>
    private static int ComputeChecksum(ReadOnlySpan<byte> packet)
    {
        long sum = packet[4] << 8 | packet[5];
        sum += packet[6];
        for (var i = 8; i < packet.Length; i += 2) sum += BinaryPrimitives.ReadUInt16BigEndian(packet[i..]);
        while (sum > ushort.MaxValue) sum = (sum & ushort.MaxValue) + (sum >> 16);
        return (int)sum;
    }
}
