"""Filters in several scripts, and posts that they should and should not match."""

from urllib.parse import quote_plus

from .moderation import post

# Each keyword is a whole word, and has a post that it should match and one that it should not.
KEYWORDS = {
    "imam": ("إمام", "وصل إمام المسجد", "نلتقي أمام المكتبة"),
    "news": ("أخبار", "اخبار اليوم", "اختبار اليوم"),
    "penance": ("Buße", "Er tut Buße", "Heute fahren keine Busse"),
    "street": ("Straße", "DIE STRASSE IST GESPERRT", "Die Straßenbahn kommt"),
    "year": ("año", "FELIZ AÑO", "Feliz ano novo"),
    "fir": ("ёлка", "Наша ЕЛКА", "Наша белка"),
    "road": ("οδός", "Η ΟΔΟΣ", "Η έξοδος"),
    "peace": ("שלום", "שָׁלוֹם לכולם", "חלום טוב"),
    "work": ("काम", "आज काम है", "आज कम है"),
    "gas": ("ガス", "ｶﾞｽが止まった", "カスが残った"),
}


def populate(site):
    site.sign_up(["reader", "writer"])
    site.run(["reader actor:uri GET v1/accounts/verify_credentials", "reader - POST v1/accounts/{writer.id}/follow"])
    site.run(["reader filter POST v2/filters title=Words&context[]=home&context[]=thread"])
    for name, (keyword, same, other) in KEYWORDS.items():
        site.call("reader", f"POST v2/filters/{{filter}}/keywords keyword={quote_plus(keyword)}&whole_word=true")
        site.run([f"writer {name} {post(same, 'private')}", f"writer not_{name} {post(other, 'private')}"])


READS = [
    ("reader", "GET v2/filters"),
    ("reader", "GET v1/timelines/home?limit=40"),
    *(("reader", f"GET v1/statuses/{{writer.{prefix}{name}}}") for name in KEYWORDS for prefix in ("", "not_")),
]
