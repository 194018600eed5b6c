"""The header decoder, against the examples of RFC 7541, appendix C."""

import unittest

from membership_client import _hpack


class Headers(unittest.TestCase):
    def test_responses_with_huffman_coding_share_the_dynamic_table(self):
        decoder = _hpack.Decoder()
        first = decoder.decode(
            bytes.fromhex("488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff6e919d29ad171863c78f0b97c8e9ae82ae43d3")
        )
        self.assertEqual({":status": "302", "": "https://www.example.com"}, first)
        self.assertEqual({":status": "307", "": "https://www.example.com"}, decoder.decode(bytes.fromhex("4883640effc1c0bf")))

    def test_long_literal_survives_encoding(self):
        headers = {"grpc-message": "x" * 1337}
        self.assertEqual(headers, _hpack.Decoder().decode(_hpack.encode(headers)))
        self.assertRaises(IndexError, _hpack.Decoder().decode, _hpack.encode(headers)[:-1])
