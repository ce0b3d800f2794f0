import base64
import socket

import httpx
import jwt
import pytest

import likes
from like_token import like_token


def test_each_form_of_the_secret(monkeypatch):
    key = b"\xfb\xff" * 16  # the two alphabets of base64 spell it differently
    padded = [encode(key).decode() for encode in (base64.b64encode, base64.urlsafe_b64encode)]
    for text in [key.hex(), key.hex().upper(), *padded, *(text.rstrip("=") for text in padded)]:
        monkeypatch.setenv("LIKECTL_SECRET", text + "\n")
        assert jwt.decode(like_token(7), key, ["HS256"], audience="likectl")["sub"] == "7"


def test_no_token_without_a_user(monkeypatch):
    monkeypatch.setenv("LIKECTL_SECRET", "ab" * 32)
    for nobody in (None, ""):
        with pytest.raises(ValueError):
            like_token(nobody)


def test_private_posts_and_own_likes(likectl):
    private = {"item_type": "post", "item_id": "diary", "owner_id": "ann", "visibility": "private"}
    service = {"Authorization": "Bearer " + like_token(1, scope="service")}
    httpx.put(likectl["url"] + "/v1/items", json=private, headers=service).raise_for_status()
    session, posts = {}, ["diary", 1, "1,2"]
    for on in [True, False] * 3 + [True]:  # more writes than a read takes tokens
        for post in posts:
            likes.set_like(session, "ann", post, on)
        counts = likes.reactions(session, "ann", posts)["counts"]
        assert [counts[f"post:{post}"]["likes"] for post in posts] == [int(on)] * 3
    for nobody in (None, ""):
        assert list(likes.reactions({}, nobody, posts)["errors"]) == ["post:diary"]
        with pytest.raises(httpx.HTTPStatusError, match="401"):
            likes.set_like({}, nobody, 1)


def test_a_page_outlives_an_outage(monkeypatch):
    monkeypatch.setenv("LIKECTL_SECRET", "ab" * 32)
    without_counts = {"counts": {}, "mine": {}, "errors": {"post:1": {"error": "unavailable"}}}
    with socket.create_server(("127.0.0.1", 0)) as frozen:  # the kernel accepts connections, and nobody reads them
        monkeypatch.setenv("LIKES_URL", "http://127.0.0.1:%d" % frozen.getsockname()[1])
        assert likes.reactions({}, "ann", [1]) == without_counts
    assert likes.reactions({}, "ann", [1]) == without_counts


def test_the_version_of_an_accepted_like_is_kept(monkeypatch):
    sent = []

    def in_an_outage(request):
        if request.url.path == "/v1/like":
            return httpx.Response(202, headers={"Like-Version": "late"}, json={"status": "accepted"})
        sent.append(request.headers.get("Like-Min-Version"))
        if sent[-1]:
            return httpx.Response(200, json={"counts": {}, "errors": {"post:1": {"error": "version_not_reached"}}})
        return httpx.Response(200, json={"counts": {"post:1": {"likes": 7}}})

    monkeypatch.setenv("LIKECTL_SECRET", "ab" * 32)
    monkeypatch.setenv("LIKES_URL", "http://127.0.0.1")
    monkeypatch.setattr(likes, "http", httpx.Client(transport=httpx.MockTransport(in_an_outage)))
    session = {}
    likes.set_like(session, "ann", 1)
    assert likes.reactions(session, "ann", [1])["counts"] == {"post:1": {"likes": 7}}
    assert sent == ["late", None]
