ids: {users: text, items: text, lowercase_uuids: true, nfc: true} # or integer; fixed once there is data
items:
  types: {post: 1, reel: 2, comment: 3} # never renumber
counters: # besides likes, saves, views and shares; never renumber
  upvote: {id: 10, kind: set, group: vote, weight: 1}
  downvote: {id: 11, kind: set, group: vote, weight: -1}
  "❤️": {id: 12, kind: set}
likers: {everyone: [upvote]} # only your backend may list who saved or downvoted

changes: {enabled: true} # the feed of likes, for notifications
top: {enabled: true} # most liked and trending; private_owners: false opens the lists by owner_id
erase: {api: true} # your backend may erase users
http:
  cors: {origins: ["http://localhost:3000"]} # the pages that show buttons
