using System.Text;
using Membership.Tests;

namespace Membership.Links.Tests;

/// <summary>Tests each cipher implementation with known-answer vectors, tampered input and key disposal.</summary>
public sealed class CipherTests
{
    public enum CipherBackend
    {
        LibCrypto,
        Framework,
    }

    [Theory]
    [InlineData(CipherBackend.LibCrypto)]
    [InlineData(CipherBackend.Framework)]
    public void AES_GCM_matches_the_test_vectors_of_the_specification(CipherBackend backend)
    {
        // McGrew and Viega, "The Galois/Counter Mode of Operation", test cases 13, 14 and 16 (also in NIST's CAVP set).
        AssertTestVector(
            Suite(backend), AeadAlgorithm.AesGcm, new string('0', 64), new string('0', 24), "", "", "530f8afbc74536b9a963b4f1c4cb738b");
        AssertTestVector(
            Suite(backend), AeadAlgorithm.AesGcm, new string('0', 64), new string('0', 24), "", new string('0', 32),
            "cea7403d4d606b6e074ec5d3baf39d18" + "d0d1c8a799996bf0265b98b5d48ab919");
        AssertTestVector(
            Suite(backend), AeadAlgorithm.AesGcm,
            "feffe9928665731c6d6a8f9467308308feffe9928665731c6d6a8f9467308308", "cafebabefacedbaddecaf888",
            "feedfacedeadbeeffeedfacedeadbeefabaddad2",
            "d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a721c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39",
            "522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa8cb08e48590dbb3da7b08b1056828838c5f61e6393ba7a0abcc9f662"
            + "76fc6ece0f4e1768cddf8853bb2d551b");
    }

    [Theory]
    [InlineData(CipherBackend.LibCrypto)]
    [InlineData(CipherBackend.Framework)]
    public void ChaCha20_Poly1305_matches_the_test_vector_of_RFC_8439(CipherBackend backend)
    {
        var text = Encoding.ASCII.GetBytes(
            "Ladies and Gentlemen of the class of '99: If I could offer you only one tip for the future, sunscreen would be it.");
        using var cipher = Suite(backend).Create([.. Enumerable.Range(0x80, 32).Select(b => (byte)b)], AeadAlgorithm.ChaCha20Poly1305);
        var sealedBytes = new byte[text.Length + ICipher.TagBytes];

        cipher.Seal(
            Convert.FromHexString("070000004041424344454647"), Convert.FromHexString("50515253c0c1c2c3c4c5c6c7"), text, sealedBytes);

        Assert.Equal("1ae10b594f09e26a7e902ecbd0600691", Convert.ToHexStringLower(sealedBytes.AsSpan(text.Length)));
    }

    [Fact]
    public void Libcrypto_is_used_when_it_can_be_loaded()
    {
        Assert.Equal(LibCrypto.Instance is not null, new AesGcmSuite().UsesLibCrypto);
    }

    [Fact]
    public void Host_without_AES_instructions_prefers_ChaCha20_Poly1305()
    {
        Assert.Equal(AeadAlgorithm.ChaCha20Poly1305, new AesGcmSuite(LibCrypto.Instance, hasAesInstructions: false).PreferredAlgorithm);
    }

    [Fact]
    public void Hosts_without_ChaCha20_connect_with_AES_GCM_even_without_AES_instructions()
    {
        var suite = new AesGcmSuite(LibCrypto.Instance, hasAesInstructions: false, allowsChaCha: false);
        using var cluster = new TestCluster(2, ciphers: suite);

        cluster.StartAndWaitUntilConnected();

        Assert.Equal(AeadAlgorithm.AesGcm, suite.PreferredAlgorithm);
    }

    [Fact]
    public void Peer_that_announces_an_unavailable_cipher_is_reported_and_gets_no_session()
    {
        using var cluster = new TestCluster(2, ciphers: new AesGcmSuite(LibCrypto.Instance, hasAesInstructions: true, allowsChaCha: false));
        cluster.Ciphers = new AesGcmSuite(LibCrypto.Instance, hasAesInstructions: false);
        cluster.Configure(cluster[2], static options => options);

        cluster.Start();
        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.Contains("no cipher ChaCha20Poly1305", Assert.Single(cluster[1].Incompatibilities).Mine, StringComparison.Ordinal);
        Assert.Equal(PeerState.Unknown, cluster[1].GetPeerStatus(2).State);
        Assert.NotEqual(PeerState.Reachable, cluster[2].GetPeerStatus(1).State);
    }

    [Theory]
    [InlineData(CipherBackend.LibCrypto, AeadAlgorithm.AesGcm)]
    [InlineData(CipherBackend.LibCrypto, AeadAlgorithm.ChaCha20Poly1305)]
    [InlineData(CipherBackend.Framework, AeadAlgorithm.AesGcm)]
    [InlineData(CipherBackend.Framework, AeadAlgorithm.ChaCha20Poly1305)]
    public void Every_flipped_bit_fails_authentication_without_allocating(CipherBackend backend, AeadAlgorithm algorithm)
    {
        using var cipher = Suite(backend).Create(TestCluster.CreateKey(7), algorithm);
        AssertEveryFlippedBitIsRejected(cipher);
    }

    [Fact]
    public void Simulation_cipher_rejects_flipped_bits_and_wrong_keys()
    {
        using var cipher = new KeyedHashSuite().Create(TestCluster.CreateKey(7));
        using var other = new KeyedHashSuite().Create(TestCluster.CreateKey(8));
        var sealedBytes = new byte[50 + ICipher.TagBytes];
        cipher.Seal(new byte[12], [], new byte[50], sealedBytes);

        Assert.True(cipher.TryOpen(new byte[12], [], sealedBytes, new byte[50]));
        Assert.False(other.TryOpen(new byte[12], [], sealedBytes, new byte[50]));
        AssertEveryFlippedBitIsRejected(cipher);
    }

    [Fact]
    public void Encryption_works_in_place()
    {
        foreach (ICipherSuite suite in new ICipherSuite[]
        {
            Suite(CipherBackend.LibCrypto), Suite(CipherBackend.Framework), new KeyedHashSuite(),
        })
        {
            using var cipher = suite.Create(TestCluster.CreateKey(7));
            var text = SendTests.CreatePayload(1000);
            var inPlace = new byte[1000 + ICipher.TagBytes];
            var separateBuffer = new byte[1000 + ICipher.TagBytes];
            text.CopyTo(inPlace, 0);

            cipher.Seal(new byte[12], [1], inPlace.AsSpan(0, 1000), inPlace);
            cipher.Seal(new byte[12], [1], text, separateBuffer);

            Assert.Equal(separateBuffer, inPlace);
        }
    }

    [Fact]
    public void Disposing_zeroes_the_key()
    {
        // Not null: libcrypto is installed on every test host.
        var cipher = new LibCryptoCipher(LibCrypto.Instance!, TestCluster.CreateKey(7), AeadAlgorithm.AesGcm);
        cipher.Dispose();
        Assert.Equal(-1, cipher.KeyMemory.IndexOfAnyExcept((byte)0));
    }

    private static AesGcmSuite Suite(CipherBackend backend) =>
        new(backend == CipherBackend.LibCrypto ? LibCrypto.Instance : null, hasAesInstructions: true);

    private static void AssertTestVector(
        AesGcmSuite suite, AeadAlgorithm algorithm, string key, string nonce, string associated, string text, string expected)
    {
        using var cipher = suite.Create(Convert.FromHexString(key), algorithm);
        var plain = Convert.FromHexString(text);
        var sealedBytes = new byte[plain.Length + ICipher.TagBytes];
        var opened = new byte[plain.Length];

        cipher.Seal(Convert.FromHexString(nonce), Convert.FromHexString(associated), plain, sealedBytes);

        Assert.Equal(expected, Convert.ToHexStringLower(sealedBytes));
        Assert.True(cipher.TryOpen(Convert.FromHexString(nonce), Convert.FromHexString(associated), sealedBytes, opened));
        Assert.Equal(plain, opened);
    }

    private static void AssertEveryFlippedBitIsRejected(ICipher cipher)
    {
        var nonce = new byte[12];
        var associated = new byte[24];
        var sealedBytes = new byte[45 + ICipher.TagBytes];
        var opened = new byte[45];
        cipher.Seal(nonce, associated, SendTests.CreatePayload(45), sealedBytes);
        Assert.True(cipher.TryOpen(nonce, associated, sealedBytes, opened));
        // Warm-up: the first failed decryption in a process does one-time initialization.
        Assert.Equal(0, CountAcceptedBitFlips(cipher, nonce, nonce, associated, sealedBytes, opened));

        var accepted = 0;
        var allocated = AllocationMeter.MeasureAllocatedBytes(() =>
            accepted += CountAcceptedBitFlips(cipher, nonce, nonce, associated, sealedBytes, opened)
                + CountAcceptedBitFlips(cipher, associated, nonce, associated, sealedBytes, opened)
                + CountAcceptedBitFlips(cipher, sealedBytes, nonce, associated, sealedBytes, opened));

        Assert.Equal(0, accepted);
        Assert.Equal(0, allocated);
        Assert.True(cipher.TryOpen(nonce, associated, sealedBytes, opened));
    }

    private static int CountAcceptedBitFlips(
        ICipher cipher, byte[] bufferToCorrupt, byte[] nonce, byte[] associated, byte[] sealedBytes, byte[] opened)
    {
        var accepted = 0;
        for (var bit = 0; bit < bufferToCorrupt.Length * 8; bit++)
        {
            bufferToCorrupt[bit / 8] ^= (byte)(1 << (bit % 8));
            if (cipher.TryOpen(nonce, associated, sealedBytes, opened)) accepted++;
            bufferToCorrupt[bit / 8] ^= (byte)(1 << (bit % 8));
        }
        return accepted;
    }
}
